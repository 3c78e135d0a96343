package payouts

import (
	"cmp"
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// Hold puts a batch on hold and halts payouts. Only a vote ends the hold.
func (x *Execution) Hold(b batches.Batch, cause batches.HoldCause, height uint64, why string) {
	if cause == batches.HeldForeign && x.State.movesDeposit(b) {
		x.LoseDeposit(b.Anchor)
		return
	}
	b.Held, b.HeldAt, b.Confirmed = cause, height, nil
	x.State.Batches.Put(b.ID, b)
	for _, id := range b.Outflows {
		if o := x.State.Outflows.At(id); o.State != core.Paid && o.State != core.Refunded && o.State != core.Hold {
			x.Move(o, core.Hold)
		}
	}
	x.State.Committee.CloseBatch(b.ID)
	if x.State.Held(b) {
		x.State.OnHold.Put(b.ID, x.State.Millis)
	}
	if cause == batches.HeldForeign {
		x.Host.Hidden(b)
	}
	switch o := x.State.Outflows.At(b.Outflows[0]); {
	case cause == batches.HeldForeign: // The same members hold the keys of all chains.
		x.State.Custody.SetHalt("", "HOLD: "+why)
	case cause == batches.HeldUnclear && x.State.isToken(o) && x.State.Version >= 2:
		x.State.Custody.SetHalt(o.Asset, "HOLD: "+why) // The problem concerns only this token.
	default:
		x.State.Custody.HaltChain(custody.ChainHalt{Chain: b.Chain, Cause: "HOLD: " + why})
	}
	x.Emit(core.Event{Name: "hold", Batch: b.ID, Note: why})
}

// Held reports whether an outflow of the batch is on hold. The batch's coins stay reserved until
// the hold ends, even if the halt that came with it is lifted.
func (s *State) Held(b batches.Batch) bool {
	return slices.ContainsFunc(b.Outflows, func(id uint64) bool { return s.Outflows.At(id).State == core.Hold })
}

// mayLeaveHold checks that the cause of a hold allows a vote's outcome. A refund or requeue
// requires that the anchor is permanently gone, or the old transaction could still pay. Resuming
// requires that it may still be spendable. No vote changes a batch's anchor (spec: outflows §1).
func (s *State) mayLeaveHold(a core.OutflowAct) (b batches.Batch, ids []uint64, code core.Code) {
	b, ok := s.Batches.Get(a.Batch)
	if !ok || b.Kind != batches.BatchPay || b.Held == 0 {
		return b, nil, core.BadParam
	}
	if s.Has(core.SinglePayment) && b.Held == batches.HeldUndone && !b.Freed && !s.holdsAnchor(b) {
		b.Held = batches.HeldForeign // An earlier version booked a spend of the anchor, and kept the cause.
	}
	for _, id := range b.Outflows {
		if o := s.Outflows.At(id); o.State == core.Hold && o.Batch == b.ID && (a.Outflow == 0 || a.Outflow == id) {
			ids = append(ids, id)
		}
	}
	ours := a.Outcome == core.VotePaid && b.Held != batches.HeldForeign // paid by a planned transaction
	whole := len(ids) == len(b.Outflows)
	own := slices.ContainsFunc(ids, func(id uint64) bool { return s.Outflows.At(id).Account == "" })
	switch {
	case len(ids) == 0:
		return b, nil, core.UnknownOutflow
	case !core.IsEVM(b.Chain) && !a.Fee.IsZero(), !ours && (a.Body != 0 || a.Height != 0):
		return b, nil, core.Malformed
	case s.Contradiction(b, a) != nil:
		return b, nil, core.NotAllowed
	case a.Outcome == core.VoteResume:
		if b.Held == batches.HeldForeign || b.Held == batches.HeldUnclear || !whole || b.Freed || !s.holdsAnchor(b) {
			return b, nil, core.NotAllowed
		}
	case ours:
		t, has := b.Body(a.Body)
		if !has || t.Cancels() || !whole || b.Freed || t.Bitcoin != nil && (!s.HoldsAll(b, t) || a.Height == 0 || a.Height > s.Tips.At(b.Chain).Height) {
			return b, nil, core.NotAllowed
		}
	case b.Held == batches.HeldFork:
		return b, nil, core.NotAllowed // The batch must resume, so that the chain decides which branch is final.
	case own && a.Outcome != core.VoteRequeue:
		return b, nil, core.NotAllowed // An internal outflow can only be requeued.
	}
	return b, ids, core.OK
}

// leaveHold takes outflows of a batch out of HOLD.
func (x *Execution) leaveHold(a core.OutflowAct) core.Code {
	s := x.State
	b, ids, code := s.mayLeaveHold(a)
	if code != core.OK {
		return code
	}
	x.event(b, "hold-left "+a.Outcome)
	// The change happened in an old block, so it must not be expected in the balance of a block before that one.
	defer x.Moves(b.Chain, cmp.Or(a.Height, b.HeldAt))()
	defer func() {
		if !s.Held(b) {
			s.OnHold.Delete(b.ID)
		}
	}()
	switch {
	case a.Outcome == core.VoteResume:
		x.resumeBatch(b)
		return core.OK
	case a.Outcome == core.VotePaid && b.Held != batches.HeldForeign:
		t, _ := b.Body(a.Body)
		f := FinalFact{Batch: b.ID, Body: a.Body, Outcome: OutcomePaid, TxID: a.TxID, Fee: a.Fee, Height: a.Height}
		if t.Bitcoin != nil {
			f.Fee = fixed.New(t.Bitcoin.Fee)
		}
		b.Held = 0
		s.Batches.Put(b.ID, b)
		x.SettleBatch(b, t, f)
		return core.OK
	}
	x.anchorGone(b, a)
	for _, id := range ids {
		x.settleHeld(x.State.Batches.At(b.ID), x.State.Outflows.At(id), a)
	}
	x.State.Lending.RefreshRates()
	return core.OK
}

// resumeBatch reopens a held batch with its existing anchor and attempts.
func (x *Execution) resumeBatch(b batches.Batch) {
	s := x.State
	if b.Held == batches.HeldUndone && s.Has(core.SinglePayment) { // The hold may be from an earlier version.
		b.Reversal = &batches.Reversal{Block: b.ReversedBlock(), Height: b.ReversedHeight()}
	}
	b.Done, b.Held, b.Confirmed = false, 0, nil
	s.Batches.Put(b.ID, b)
	s.Live.Put(b.ID, b.Newest().Height)
	to := core.Planned
	if b.Newest().Cancels() {
		to = core.Cancelling
	}
	if b.Spent != nil {
		to = core.Mined
	}
	for _, id := range b.Outflows {
		x.Move(s.Outflows.At(id), to)
	}
}

// anchorGone records, once per batch, that no planned transaction can consume its anchor any more.
// It frees the other inputs, and books the anchor as a loss or as a reversed deposit.
func (x *Execution) anchorGone(b batches.Batch, a core.OutflowAct) {
	s := x.State
	if b.Freed {
		return
	}
	b.Freed = true
	s.Batches.Put(b.ID, b)
	plannerOf(b.Chain).release(x, b, a)
}

// settleHeld closes one outflow whose anchor is gone.
func (x *Execution) settleHeld(b batches.Batch, o core.Outflow, a core.OutflowAct) {
	s := x.State
	o.TxID = a.TxID
	s.Outflows.Put(o.ID, o)
	if s.movesDeposit(b) { // The members have decided that the reversed deposit will not return.
		x.LoseDeposit(b.Anchor)
		return
	}
	if s.isBitcoinMove(b) {
		x.dropMove(o)
		return
	}
	switch a.Outcome {
	case core.VotePaid:
		// An unplanned transaction has made the payout. On Bitcoin its input was booked as lost, so
		// the amount that is no longer owed reduces that loss.
		x.Move(o, core.Paid)
		s.Lending.Sync()
		if code := s.Lending.OutflowDone(o.Asset, o.Gross); code != core.OK {
			panic("payout paid by another transaction: " + string(code))
		}
		won := o.Fee
		if core.IsUTXO(b.Chain) {
			won = o.Gross
		}
		if o.Boosted {
			s.Two.Pending -= Sats(o.Gross)
			s.Two.Fronted += Sats(o.Gross)
			s.Two.Gained += Sats(o.Gross)
		}
		x.bookWindfall(o.Asset, won)
	case core.VoteRefund:
		x.Refund(x.Move(o, core.UnpaidProven), fixed.Int{}, false)
	default:
		b.Cancel = core.VoteRequeue
		x.settle(b, o, batches.Attempt{}, FinalFact{Outcome: OutcomeSelf, TxID: a.TxID}, fixed.Int{})
	}
}
