package compensation

import (
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// Coin is an output that guardians can spend: a bond, or the remainder of an order.
type Coin struct {
	Outpoint string            `json:"outpoint"`
	Sats     uint64            `json:"sats"`
	Height   uint64            `json:"height"`
	Member   ledger.MemberID   `json:"member"`
	Terms    address.BondTerms `json:"terms"`
}

// IsBond reports whether the coin has an operator.
func (c Coin) IsBond() bool { return c.Terms.Operator != "" }

// TxID returns the transaction that created the coin.
func (c Coin) TxID() string { return ledger.DepositTransaction(c.Outpoint) }

// LockedAt reports whether only guardians can spend the coin in a block of that height.
func (c Coin) LockedAt(height uint64) bool {
	return !c.IsBond() || height < c.Height+address.BondBlocks
}

// Sum returns the value of the coins.
func Sum(coins []Coin) (sats uint64) {
	for _, c := range coins {
		sats += c.Sats
	}
	return sats
}

// VirtualSize returns an upper bound on the size of a signed order, in vB.
func VirtualSize(coins []Coin, outputs int) uint64 {
	weight := 4 * (12 + 43*outputs)
	for _, c := range coins {
		weight += 4*41 + len(c.Terms.Slash()) + 66*c.Terms.Quorum + len(c.Terms.Guardians) + 75
	}
	return uint64(weight+3) / 4
}
