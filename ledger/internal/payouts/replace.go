package payouts

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// This file plans the attempts of a batch after its first. Every transaction of a batch consumes its
// anchor, so at most one of them confirms, regardless of which are signed and when they are broadcast. A
// new attempt can therefore be planned while earlier ones are still pending (spec: outflows §1, §3.2).

// RetryDue plans the next attempt of every batch that needs one and whose anchor is unspent.
func (x *Execution) RetryDue() {
	for _, id := range x.State.Live.Keys() {
		if b := x.State.Batches.At(id); b.Spent == nil && !b.Done { // An earlier retry may have dropped the next epoch.
			x.Again(b, x.State.Millis > b.Newest().Deadline || x.State.Committee.Lost(b))
		}
	}
}

// RetryPayments is RetryDue for the payments of one chain.
func (x *Execution) RetryPayments(chain string) {
	for _, id := range x.State.Live.Keys() {
		if b := x.State.Batches.Row(id); b.Kind == batches.BatchPay && b.Chain == chain && b.Spent == nil {
			x.Again(*b, x.State.Millis > b.Newest().Deadline)
		}
	}
}

// Again plans the next attempt of a batch, if it needs one. over means that the newest attempt has
// passed its deadline, or that too many of its signers have abandoned it. An attempt from before a
// complete recovery is over as soon as the key shares have been refreshed, and not earlier.
func (x *Execution) Again(b batches.Batch, over bool) {
	if x.State.Host.Restored(b.Newest().Epoch) {
		if x.State.Host.AwaitsRefresh() {
			return
		}
		over = true
	}
	if b.Kind != batches.BatchPay {
		if over {
			x.committee().Retry(b)
		}
		return
	}
	if _, _, paused := x.State.PausedBy(); paused && !x.State.Evacuates(b) || x.State.HaltOfBatch(b) != "" {
		return
	}
	plannerOf(b.Chain).again(x, b, over)
}

// retryOrReplace plans the next attempt on a chain whose transactions stay valid until they are replaced.
// due indicates that the bump interval has passed, after which the gates are checked even if no bump is
// needed. It reports whether the batch waits at its gates.
func (x *Execution) retryOrReplace(b batches.Batch, over, due bool) (waits bool) {
	reprice := x.State.absurd(b)
	if !over && !due && !reprice && (b.Cancel == "" || b.Newest().Cancels()) {
		return false
	}
	if !b.Newest().Cancels() {
		switch x.State.batchGates(b) {
		case gatesFail:
			if !x.Replace(b, batches.AttemptCancel) && over {
				x.event(b, "cancel-waits")
			}
			return false // The payment is never retried, even if it cannot be cancelled yet.
		case gatesWait:
			return true
		}
	}
	switch {
	case reprice && x.Replace(b, batches.AttemptReprice):
	case due && x.Replace(b, batches.AttemptBump):
	case over:
		x.committee().Retry(x.State.Batches.At(b.ID))
	}
	return false
}

// Replace plans another transaction on a batch's anchor, and reports whether it succeeded. After a
// cancel, the batch never plans the payment again.
func (x *Execution) Replace(b batches.Batch, kind batches.AttemptKind) bool {
	if b.Full(kind == batches.AttemptCancel || x.State.isBitcoinMove(b)) { // A move may have to drop a stolen input.
		return false
	}
	var short fixed.Int // wei that a sender lacks
	code := x.try(func(x *Execution) core.Code {
		b := x.State.Batches.At(b.ID)
		if b.Newest().Cancels() {
			kind = batches.AttemptCancel // A cancel is replaced only by a cancel with a higher fee.
		}
		next := batches.Attempt{K: b.Newest().K + 1, Kind: kind, Body: b.Bodies()}
		var code core.Code
		if short, code = plannerOf(b.Chain).replace(x, b, &next); code != core.OK {
			return code
		}
		if kind == batches.AttemptCancel {
			for _, id := range b.Outflows {
				if o := x.State.Outflows.At(id); o.State == core.Planned {
					x.Move(o, core.Cancelling)
				}
			}
		}
		x.committee().OpenAttempt(x.State.Batches.At(b.ID), next)
		return core.OK
	})
	if code == core.FeeTooHigh && b.Stuck == 0 {
		b = x.State.Batches.At(b.ID)
		b.Stuck = x.State.Millis
		x.State.Batches.Put(b.ID, b)
		x.event(b, "stuck-at-cap")
	}
	if !short.IsZero() {
		x.moreGas(b, kind == batches.AttemptCancel, short)
	}
	return code == core.OK
}

func (x *Execution) event(b batches.Batch, note string) {
	x.Emit(core.Event{Name: "batch", Batch: b.ID, Note: note})
}
