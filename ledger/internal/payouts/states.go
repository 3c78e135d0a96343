package payouts

import (
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// outflowArrows lists the permitted transitions between the states of an outflow.
var outflowArrows = map[core.OutflowState][]core.OutflowState{
	core.Queued:       {core.Planned, core.Refunded, core.Hold, core.Paid}, // Paid: by vote, after a disaster recovery
	core.Planned:      {core.Mined, core.Cancelling, core.Paid, core.UnpaidProven, core.Hold},
	core.Mined:        {core.Planned, core.Cancelling, core.Paid, core.UnpaidProven, core.Hold},
	core.Cancelling:   {core.Mined, core.Paid, core.UnpaidProven, core.Hold},
	core.UnpaidProven: {core.Queued, core.Refunded, core.Hold},
	core.Hold:         {core.Planned, core.Mined, core.Cancelling, core.Paid, core.UnpaidProven}, // by vote
}

// NewOutflow assigns an ID to an outflow and queues it. The caller must already have reserved its funds.
func (x *Execution) NewOutflow(o core.Outflow) core.Outflow {
	s := x.State
	o.ID, o.State, o.Created = *s.NextOutflow, core.Queued, s.Millis
	if o.Net.IsZero() {
		o.Net = o.Gross
	}
	*s.NextOutflow++
	// Later versions assign the number only with the plan, which costs a fee.
	if s.CoinChain(o.Asset) != "" && o.Account != "" && s.Version < 3 {
		o.Mapped = s.mapAddress(o.To)
	}
	if o.Boosted = s.boosts(o); o.Boosted {
		x.accrueBoost(o)
	}
	s.Outflows.Put(o.ID, o)
	s.Queue.Put(o.ID, o.Created)
	if o.Account != "" {
		acc := s.Accounts.At(o.Account)
		acc.Outflows++
		s.Accounts.Put(acc.ID, acc)
	}
	x.Emit(core.Event{Name: "outflow", Account: o.Account, Asset: o.Asset, Amount: o.Gross.String(), Outflow: o.ID, Note: o.Kind.String()})
	return o
}

// Move changes the state of an outflow. It panics if the transition is not permitted.
func (x *Execution) Move(o core.Outflow, to core.OutflowState) core.Outflow {
	if !slices.Contains(outflowArrows[o.State], to) {
		panic(fmt.Sprintf("payout %d: invalid state transition from %s to %s", o.ID, o.State, to))
	}
	s := x.State
	if to != core.Paid && s.Host.InDoubt(o) {
		panic(fmt.Sprintf("payout %d: a lost history may have made it, so it cannot become %s", o.ID, to))
	}
	if o.Locks() && to != core.Refunded {
		if code := x.lending().BurnLocked(&o); code != core.OK {
			panic(fmt.Sprintf("burn the shares of payout %d: %s", o.ID, code))
		}
	}
	o.State = to
	s.Queue.Delete(o.ID)
	switch to {
	case core.Queued:
		o.Binding, o.Batch = o.Binding+1, 0
		if o.Account != "" && s.Has(core.MarketFees) {
			o.Waited = s.Millis
		}
		s.Queue.Put(o.ID, o.Created)
	case core.Paid, core.Refunded:
		o.Closed = s.Millis
		if o.Account != "" {
			acc := s.Accounts.At(o.Account)
			acc.Outflows--
			s.Accounts.Put(acc.ID, acc)
		}
	}
	s.Outflows.Put(o.ID, o)
	x.Emit(core.Event{Name: "outflow-state", Account: o.Account, Asset: o.Asset, Outflow: o.ID, Batch: o.Batch, Note: to.String()})
	return o
}

// Refund returns an unpaid outflow to its account. If own is set, the account's gates or destination caused
// the failure, so no interest is waived and the account pays the network fee in spent (spec: lending §11.4).
func (x *Execution) Refund(o core.Outflow, spent fixed.Int, own bool) {
	s := x.State
	s.Lending.Sync()
	if r := s.Lending.Recoveries.Row(o.Account); r != nil && o.ID < r.NextOutflow {
		defer s.Lending.ExpectArrival(o.Account, o.Asset)()
	}
	debtShares := func() fixed.Int { return s.Accounts.At(o.Account).Position(o.Asset).Debt }
	owed := debtShares()
	var code core.Code
	if own {
		code = s.Lending.OutflowRevert(o, spent)
	} else {
		code = s.Lending.OutflowFail(o)
	}
	if code != core.OK {
		panic(fmt.Sprintf("refund payout %d: %s", o.ID, code))
	}
	// The refund burns less than was minted either for interest and fees, or because the debt was already repaid.
	s.Host.NoteUnpaidLoan(o, minus(o.Minted, minus(owed, debtShares())).Min(debtShares()))
	s.Lending.RefreshRates()
	x.Move(s.Outflows.At(o.ID), core.Refunded)
	if o.Boosted {
		x.returnBoost(o)
	}
	x.FreeHeir(o.ID)
	s.Host.ForgetUnplanned(o)
}

// refundExpired refunds a payout that has waited too long, in the queue or for a signature. The wait has delayed an
// automatic return enough, so it begins again at once.
func (x *Execution) refundExpired(o core.Outflow, own bool) {
	if x.State.Has(core.PersistentReturns) {
		x.State.Host.RepeatReturn(o)
	}
	x.Refund(o, fixed.Int{}, own)
}

// Refundable reports whether a queued payout may be refunded on request or on expiry. One that was planned before
// is proven unpaid, and its Max fee may never be enough again.
func (s *State) Refundable(o core.Outflow) bool {
	a, _ := s.Asset(o.Asset)
	return o.Binding == 0 || *s.OutflowsHalt == "" && (s.Has(core.RequeuedRefunds) || s.Has(core.MarketFees) && core.IsEVM(a.Chain))
}
