package payouts

import "github.com/coffer-network/coffer/ledger/fixed"

// SpentFact says that the anchor of a batch is spent in the best chain by the
// payload of an attempt, or by something the ledger never planned (Foreign). It
// names the transaction, not the attempt: retries of one share their bytes, and
// members whose replicas differ by a retry must still say the same.
type SpentFact struct {
	Batch   uint64 `cbor:"1,keyasint"`
	Body    uint64 `cbor:"2,keyasint"` // which of the batch's transactions
	Foreign bool   `cbor:"3,keyasint"`
	Height  uint64 `cbor:"4,keyasint"`
	Block   string `cbor:"5,keyasint"`
}

// UnminedFact says that a block left the best chain.
type UnminedFact struct {
	Batch uint64 `cbor:"1,keyasint"`
	Block string `cbor:"2,keyasint"`
}

// Outcome of an anchor's final spend.
type Outcome uint8

const (
	OutcomePaid     Outcome = 1 // the outflows of the batch are paid
	OutcomeSelf     Outcome = 2 // our own cancel
	OutcomeReverted Outcome = 3 // executed and failed: sequence and gas are gone
	OutcomeUnclear  Outcome = 4 // success without the expected effect: HOLD
)

// FinalFact says how the anchor of a batch was finally spent.
type FinalFact struct {
	Batch   uint64    `cbor:"1,keyasint"`
	Body    uint64    `cbor:"2,keyasint"` // which of the batch's transactions
	Outcome Outcome   `cbor:"3,keyasint"`
	TxID    string    `cbor:"4,keyasint"`
	Fee     fixed.Int `cbor:"5,keyasint"` // what the chain took, base units of its native asset
	Height  uint64    `cbor:"6,keyasint"`
	Block   string    `cbor:"7,keyasint"`

	Kept *fixed.Int `cbor:"8,keyasint,omitempty"` // of a sweep: what the token took of it for itself (rules 2)
}

// FeeAbsurd says that a member's own estimate is more than threefold away from
// what a transaction pays.
type FeeAbsurd struct {
	Batch uint64 `cbor:"1,keyasint"`
	Body  uint64 `cbor:"2,keyasint"` // which of the batch's transactions
}
