package payouts

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// SpentFact attests that the anchor of a batch is spent in the best chain, either by one of its transactions
// or by one that the ledger never planned (Foreign). It names the transaction instead of the attempt, because
// retries share their bytes and members whose replicas differ by a retry must attest the same fact.
type SpentFact struct {
	Batch   uint64 `cbor:"1,keyasint"`
	Body    uint64 `cbor:"2,keyasint"` // index of the transaction in the batch
	Foreign bool   `cbor:"3,keyasint"`
	Height  uint64 `cbor:"4,keyasint"`
	Block   string `cbor:"5,keyasint"`
}

// UnminedFact attests that the block that spent a batch's anchor has left the best chain.
type UnminedFact struct {
	Batch uint64 `cbor:"1,keyasint"`
	Block string `cbor:"2,keyasint"`
}

// Outcome is the result of the final transaction that spent an anchor.
type Outcome uint8

const (
	OutcomePaid     Outcome = 1 // the outflows of the batch are paid
	OutcomeSelf     Outcome = 2 // the cluster's own cancel confirmed
	OutcomeReverted Outcome = 3 // the transaction failed, but consumed its nonce and gas
	OutcomeUnclear  Outcome = 4 // it succeeded without the expected effect, so the batch is put on hold
)

// FinalFact attests how the anchor of a batch was spent in a final block.
type FinalFact struct {
	Batch   uint64    `cbor:"1,keyasint"`
	Body    uint64    `cbor:"2,keyasint"` // index of the transaction in the batch
	Outcome Outcome   `cbor:"3,keyasint"`
	TxID    string    `cbor:"4,keyasint"`
	Fee     fixed.Int `cbor:"5,keyasint"` // the network fee, in base units of the chain's native asset
	Height  uint64    `cbor:"6,keyasint"`
	Block   string    `cbor:"7,keyasint"`

	Kept *fixed.Int `cbor:"8,keyasint,omitempty"` // the token's own fee on a sweep or move; from version 2 on
}

// FeeAbsurd attests that a transaction's fee rate differs more than threefold from a member's own estimate.
type FeeAbsurd struct {
	Batch uint64 `cbor:"1,keyasint"`
	Body  uint64 `cbor:"2,keyasint"` // index of the transaction in the batch
}

// BatchOf returns an open payment batch and the attempt with the given transaction.
func (s *State) BatchOf(id, body uint64) (batches.Batch, batches.Attempt, bool) {
	b, ok := s.Batches.Get(id)
	if !ok || b.Kind != batches.BatchPay || b.Done {
		return batches.Batch{}, batches.Attempt{}, false
	}
	if core.Numbered(b.Chain) { // It does not matter which of its transactions is meant.
		return b, b.Newest(), true
	}
	a, ok := b.Body(body)
	return b, a, ok
}

// Spent counts an attestation that the anchor of a batch is spent in the best chain.
func (x *Execution) Spent(m core.MemberID, f SpentFact) core.Code {
	s := x.State
	if len(f.Block) > core.MaxTextInFacts {
		return core.Malformed
	}
	b, a, ok := s.BatchOf(f.Batch, f.Body)
	if !ok && !(f.Foreign && s.Live.Has(f.Batch)) || b.Spent != nil && !f.Foreign {
		return core.OK // The batch is settled or known to be spent. After a fork, Unmined must come first.
	}
	if !x.committee().CountFact(m, core.KindSpent, f, s.Committee.Epoch().Q()) {
		return core.OK
	}
	if f.Foreign {
		x.anchorTaken(s.Batches.At(f.Batch), f.Height)
		return core.OK
	}
	b.Spent = &batches.Spend{Body: a.Body, Height: f.Height, Block: f.Block}
	s.Batches.Put(b.ID, b)
	for _, id := range b.Outflows {
		if o := s.Outflows.At(id); o.State == core.Planned || o.State == core.Cancelling {
			x.Move(o, core.Mined)
			x.gasArrived(o, true)
		}
	}
	return core.OK
}

// Unmined counts an attestation that the block of an attested spend has left the best chain before finality.
func (x *Execution) Unmined(m core.MemberID, f UnminedFact) core.Code {
	s := x.State
	b, ok := s.Batches.Get(f.Batch)
	if !ok || b.Done || b.Spent == nil || b.Spent.Block != f.Block {
		return core.OK
	}
	if !x.committee().CountFact(m, core.KindUnmined, f, s.Committee.Epoch().Q()) {
		return core.OK
	}
	b.Spent = nil
	s.Batches.Put(b.ID, b)
	again := core.Planned
	if b.Newest().Cancels() {
		again = core.Cancelling
	}
	for _, id := range b.Outflows {
		if o := s.Outflows.At(id); o.State == core.Mined {
			x.Move(o, again)
			x.gasArrived(o, false)
		}
	}
	return core.OK
}

// Final counts an attestation that the spend of an anchor is final, and settles the batch at the
// quorum. Only then do its payouts become paid or proven unpaid, and its change spendable.
func (x *Execution) Final(m core.MemberID, f FinalFact) core.Code {
	s := x.State
	if len(f.TxID) > core.MaxTextInFacts || len(f.Block) > core.MaxTextInFacts {
		return core.Malformed
	}
	b, a, ok := s.BatchOf(f.Batch, f.Body)
	if !ok {
		return core.OK
	}
	switch f.Outcome {
	case OutcomePaid, OutcomeUnclear:
		if a.Cancels() {
			return core.Malformed // A cancel pays nobody.
		}
		if core.Numbered(b.Chain) {
			if body, _ := s.FinalBody(b); f.Body < body {
				return core.OK // A later attempt has been planned, and may still cost a fee.
			}
		}
	case OutcomeSelf:
		if !a.Cancels() {
			return core.Malformed
		}
	case OutcomeReverted, OutcomeExpired:
		if !plannerOf(b.Chain).failsWith(f.Outcome) {
			return core.Malformed
		}
		if f.Outcome == OutcomeExpired && f.Body != a.Body {
			return core.OK // A later attempt has been planned, and may still pay.
		}
	default:
		return core.Malformed
	}
	if o := s.Outflows.At(b.Outflows[0]); f.Kept != nil &&
		(s.Version < 2 || f.Outcome != OutcomePaid || o.Kind != core.OutflowSweep && o.Kind != core.OutflowMove || f.Kept.IsZero() || !f.Kept.Less(o.Gross)) {
		return core.Malformed
	}
	if !x.committee().CountFact(m, core.KindFinal, f, s.Committee.Epoch().Q()) {
		return core.OK
	}
	if f.Outcome == OutcomeUnclear && s.Outflows.Row(b.Outflows[0]).Return == nil {
		x.Hold(b, batches.HeldUnclear, f.Height, s.Custody.Cause(core.CauseNoPayment, f.TxID))
		return core.OK
	}
	defer x.Moves(b.Chain, f.Height)()
	s.Committee.CloseBatch(b.ID)
	x.SettleBatch(b, a, f)
	return core.OK
}
