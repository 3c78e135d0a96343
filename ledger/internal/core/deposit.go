package core

import (
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/ledger/fixed"
)

// Purpose says what coins that arrive at an address of ours are for.
type Purpose uint8

const (
	PurposeSupply Purpose = 1
	PurposeRepay  Purpose = 2
	PurposeVault  Purpose = 3 // a vault's own address: change, sweeps, floats
	PurposeBond   Purpose = 4 // nothing of ours: an external bond
)

// Inflow is a deposit that a quorum attested.
type Inflow struct {
	ID      string      `cbor:"1,keyasint"` // Bitcoin "txid:vout"; Ethereum "txhash:logindex", of its native coin "address@height"
	Chain   string      `cbor:"2,keyasint"`
	Asset   string      `cbor:"3,keyasint"`
	Address string      `cbor:"4,keyasint"`
	Account AccountID   `cbor:"5,keyasint"`
	Purpose Purpose     `cbor:"6,keyasint"`
	Amount  fixed.Int   `cbor:"7,keyasint"`
	Height  uint64      `cbor:"8,keyasint"` // of its block
	State   InflowState `cbor:"9,keyasint"`
	Outflow uint64      `cbor:"10,keyasint"` // the sweep that carries it; 0: none
	Reason  string      `cbor:"11,keyasint"` // why it is in suspense
	Millis  uint64      `cbor:"12,keyasint"` // ledger time when it counted
	Reverts uint64      `cbor:"13,keyasint"` // sweeps that carried it and moved nothing

	Fee        fixed.Int `cbor:"14,keyasint,omitzero"`  // deducted for its sweep; Amount is what was left
	Doubtful   bool      `cbor:"15,keyasint,omitempty"` // the estimate of its sweep failed, so it may not be there
	MergedInto string    `cbor:"16,keyasint,omitempty"` // of InflowSmall: the deposit that its amount was added to
}

// InflowState is where a counted inflow stands.
type InflowState uint8

const (
	InflowWaiting  InflowState = 1 // attested; to be swept before it is credited
	InflowSweeping InflowState = 2 // a sweep is planned for it
	InflowCredited InflowState = 3
	InflowSuspense InflowState = 4 // claimable
	InflowSmall    InflowState = 5 // below min_coin: worth less than its spending
	InflowUndone   InflowState = 7 // its block was undone, and what it gave taken back: it counts again if it comes back
	InflowHeld     InflowState = 6 // its own sweep reverted twice: what was attested is not there; a vote decides
	InflowLost     InflowState = 8 // somebody else spent it from a retired address before it was credited
)

// DepositTransaction returns the transaction of a deposit as wallets and explorers show it.
// A deposit's id is TRANSACTION:POSITION, SIGNATURE/ACCOUNT or LEDGER/BLOCK. The id of an ether
// deposit, ADDRESS@HEIGHT, names no transaction and is returned unchanged.
func DepositTransaction(id string) string {
	before, after, _ := strings.Cut(id, "/")
	if _, err := strconv.ParseUint(after, 10, 64); err == nil {
		return after
	}
	transaction, _, _ := strings.Cut(before, ":")
	return transaction
}

func (in Inflow) Incoming() bool { return in.State == InflowWaiting || in.State == InflowSweeping }
