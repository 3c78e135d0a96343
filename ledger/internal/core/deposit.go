package core

import (
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// Purpose specifies how deposits to a watched address are used.
type Purpose uint8

const (
	PurposeSupply Purpose = 1
	PurposeRepay  Purpose = 2
	PurposeVault  Purpose = 3 // a vault's own address: change, sweeps, floats
	PurposeBond   Purpose = 4 // an external bond, which is not in custody
)

// Inflow is a deposit that a quorum attested.
type Inflow struct {
	// ID is "txid:vout" on Bitcoin. On Ethereum it is "txhash:logindex", or "address@height" for ether.
	// On a further EVM network it begins with the network's name (address.OnNetwork).
	ID      string      `cbor:"1,keyasint"`
	Chain   string      `cbor:"2,keyasint"`
	Asset   string      `cbor:"3,keyasint"`
	Address string      `cbor:"4,keyasint"`
	Account AccountID   `cbor:"5,keyasint"`
	Purpose Purpose     `cbor:"6,keyasint"`
	Amount  fixed.Int   `cbor:"7,keyasint"`
	Height  uint64      `cbor:"8,keyasint"` // of its block
	State   InflowState `cbor:"9,keyasint"`
	Outflow uint64      `cbor:"10,keyasint"` // the sweep that carries it, or 0
	Reason  string      `cbor:"11,keyasint"` // why it is suspended
	Millis  uint64      `cbor:"12,keyasint"` // ledger time when it reached its quorum
	Reverts uint64      `cbor:"13,keyasint"` // failed sweeps that carried it

	Fee        fixed.Int `cbor:"14,keyasint,omitzero"`  // deducted for its sweep; Amount is the remainder
	Doubtful   bool      `cbor:"15,keyasint,omitempty"` // the estimate of its sweep failed, so it may not be there
	MergedInto string    `cbor:"16,keyasint,omitempty"` // for InflowSmall: the deposit that its amount was added to

	// Owed is what its sweep deducts for gas that was sent earlier, from protocol version 5 on.
	Owed fixed.Int `cbor:"17,keyasint,omitzero"`
}

// InflowState is the state of an attested deposit.
type InflowState uint8

const (
	InflowWaiting  InflowState = 1 // attested; to be swept before it is credited
	InflowSweeping InflowState = 2 // a sweep is planned for it
	InflowCredited InflowState = 3
	InflowSuspense InflowState = 4 // claimable
	InflowSmall    InflowState = 5 // below min_coin, so it is not worth spending
	InflowUndone   InflowState = 7 // reversed by a reorganization; it is credited again if it confirms again
	InflowHeld     InflowState = 6 // its own sweep reverted twice, so the coins are missing; a vote decides
	InflowLost     InflowState = 8 // somebody else spent it from a retired address before it was credited
)

// DepositTransaction returns the transaction of a deposit as wallets and explorers show it.
// A deposit's id is TRANSACTION:POSITION, SIGNATURE/ACCOUNT or LEDGER/BLOCK. The id of an ether
// deposit, ADDRESS@HEIGHT, names no transaction and is returned unchanged.
func DepositTransaction(id string) string {
	if chain, rest := address.CutNetwork(id); chain != Ethereum {
		if strings.Contains(rest, "@") {
			return id
		}
		id = rest
	}
	_, id = address.CutOutpoint(id)
	before, after, _ := strings.Cut(id, "/")
	if _, err := strconv.ParseUint(after, 10, 64); err == nil {
		return after
	}
	transaction, _, _ := strings.Cut(before, ":")
	return transaction
}

func (in Inflow) Incoming() bool { return in.State == InflowWaiting || in.State == InflowSweeping }
