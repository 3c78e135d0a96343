package escrow

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"github.com/btcsuite/btcd/chaincfg/chainhash"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Limits of an escrow, in blocks and satoshi.
const (
	MinBlocks = 4_320  // the shortest loan, about 30 days
	MaxBlocks = 48_240 // the longest loan, whose exit is about a year after its opening
	// ExitDelay separates the due height from the exit height. It is the time in which a due loan must be collected.
	ExitDelay = 4_320
	// MinCoin is the smallest coin that the ledger records. Smaller ones can leave only by the exit.
	MinCoin = 100_000
	// MaxCoins is how many coins count as collateral, which bounds the size of a collection.
	MaxCoins = 8
	// MinSeized is the least that a liquidator receives, so that the collection is a standard transaction.
	MinSeized = 1_000
	// MaxGuardians keeps the witness of a collection within the 1,650 bytes that Bitcoin Knots relays.
	MaxGuardians = 14
	// MaxRateBps bounds the yearly rate of the ceiling.
	MaxRateBps = 100_000
	// BlocksPerYear is the year of the ceiling and of a fixed rate.
	BlocksPerYear = 52_560

	bpsScale   = 10_000
	maxHeight  = 500_000_000 // A larger lock time is a date.
	maxFeeRate = 10_000_000  // sat/kvB; Bitcoin Core relays nothing above it by default
	maxSats    = 21_000_000 * 100_000_000
)

// Terms are what an escrow's address commits to. They never change.
type Terms struct {
	Cluster    string    `cbor:"1,keyasint" json:"cluster"`    // as requests name it
	Generation uint64    `cbor:"2,keyasint" json:"generation"` // of the cluster's keys
	Account    string    `cbor:"3,keyasint" json:"account"`
	Key        string    `cbor:"4,keyasint" json:"key"`       // the borrower's untweaked x-only key, in hex
	Guardians  []string  `cbor:"5,keyasint" json:"guardians"` // x-only keys in hex, ascending
	Quorum     uint64    `cbor:"6,keyasint" json:"quorum"`
	Opened     uint64    `cbor:"7,keyasint" json:"openedHeight"`
	Exit       uint64    `cbor:"8,keyasint" json:"exitHeight"`
	Asset      string    `cbor:"9,keyasint" json:"asset"`     // the borrowed asset
	Amount     fixed.Int `cbor:"10,keyasint" json:"amount"`   // base units
	Decimals   uint8     `cbor:"11,keyasint" json:"decimals"` // of the borrowed asset
	RefundTo   string    `cbor:"12,keyasint" json:"refundTo"` // CAIP-10, which also names the Bitcoin network
	Threshold  uint64    `cbor:"13,keyasint" json:"thresholdBps"`
	Bonus      uint64    `cbor:"14,keyasint" json:"bonusBps"` // includes the repaid amount, so 10800 is 8%
	RateLimit  uint64    `cbor:"15,keyasint" json:"rateLimitBps"`
	FeeRate    uint64    `cbor:"16,keyasint" json:"feeRate"` // of a collection, in sat/kvB
}

// Check returns an error if no escrow can have these terms. The other methods need terms that pass it.
func (t Terms) Check() error {
	account, err := hex.DecodeString(t.Account)
	switch {
	case !address.IsCluster(t.Cluster) || t.Generation == 0:
		return errors.New("the terms do not name a cluster and a generation of its keys")
	case err != nil || len(account) != 16 || hex.EncodeToString(account) != t.Account:
		return fmt.Errorf("the account %.40q must be 32 lowercase hex digits", t.Account)
	case slices.Contains(t.Guardians, t.Key) || t.Key == address.NoKey:
		return errors.New("the borrower's key must be the borrower's own, and not that of a guardian")
	case t.Exit >= maxHeight || t.Opened >= t.Exit || t.Exit-t.Opened < MinBlocks+ExitDelay || t.Exit-t.Opened > MaxBlocks+ExitDelay:
		return fmt.Errorf("the loan must last between %d and %d blocks", MinBlocks, MaxBlocks)
	case t.Asset == "" || t.Amount.IsZero():
		return errors.New("the terms do not name an asset and an amount")
	case t.Threshold == 0 || t.Threshold > bpsScale || t.Bonus < bpsScale || t.Bonus > 2*bpsScale || t.RateLimit > MaxRateBps:
		return errors.New("the liquidation threshold, the bonus or the rate limit is out of bounds")
	case t.FeeRate == 0 || t.FeeRate > maxFeeRate:
		return fmt.Errorf("the fee rate is %d sat/kvB, but must be between 1 and %d", t.FeeRate, maxFeeRate)
	}
	if to, err := address.ParseCAIP10(t.RefundTo); err != nil || !to.IsBitcoin() {
		return fmt.Errorf("the refund address %.140q is not a Bitcoin address in CAIP-10 form", t.RefundTo)
	}
	return errors.Join(address.CheckBondKey(t.Key), CheckGuardians(t.Guardians, t.Quorum))
}

// CheckGuardians returns an error unless the keys and the quorum can guard an escrow.
func CheckGuardians(keys []string, quorum uint64) error {
	if len(keys) > MaxGuardians {
		return fmt.Errorf("there are %d escrow guardians, but the limit is %d", len(keys), MaxGuardians)
	}
	return address.CheckGuardians(keys, quorum)
}

// Due returns the height from which the loan can be liquidated even if it is healthy.
func (t Terms) Due() uint64 { return t.Exit - ExitDelay }

// Network returns the name of the escrow's Bitcoin network.
func (t Terms) Network() string { return t.refund().Network() }

// RefundAddress returns the address that receives the surplus of a liquidation.
func (t Terms) RefundAddress() string { return t.refund().Address }

func (t Terms) refund() address.CAIP10 { return storage.Must(address.SplitCAIP10(t.RefundTo)) }

// Hash returns the commitment to the terms. They are encoded as one CBOR array of text strings and unsigned
// integers, in the order of the fields, with the guardians as an inner array and the amount as decimal text.
func (t Terms) Hash() [32]byte {
	return sha256.Sum256(append([]byte("coffer/escrow/1"), storage.Marshal([]any{
		t.Cluster, t.Generation, t.Account, t.Key, t.Guardians, t.Quorum, t.Opened, t.Exit,
		t.Asset, t.Amount.String(), t.Decimals, t.RefundTo, t.Threshold, t.Bonus, t.RateLimit, t.FeeRate,
	})...))
}

// AckDigest returns what a guardian signs to acknowledge the terms.
func (t Terms) AckDigest() [32]byte { return t.tagged("coffer/escrow-ack/1") }

func (t Terms) tagged(tag string) [32]byte {
	h := t.Hash()
	return *chainhash.TaggedHash([]byte(tag), h[:])
}
