package payouts

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// refused evaluates an account's gates again when its payout is planned, and reports whether the payout cannot
// proceed. Otherwise the leader could delay a borrow and enter it later, with hindsight, at the old price
// (spec: outflows R-12). A payout whose gates cannot be evaluated waits, and one that fails them is refunded.
// It updates o if further shares are locked for it.
func (x *Execution) refused(o *core.Outflow) bool {
	if x.State.Host.InDoubt(*o) || x.State.ProofInDoubt(*o) || x.State.Host.AwaitsDebit(o.Account) {
		return true
	}
	if x.State.Host.Revoked(*o) {
		x.Refund(*o, fixed.Int{}, false)
		return true
	}
	code := x.State.PlanGates(*o)
	if code == core.OK && o.Locks() && !x.State.Lending.Shortfall(*o).IsZero() {
		code = x.try(func(x *Execution) core.Code { return x.cover(*o) })
		if *o = x.State.Outflows.At(o.ID); failsForGood(code) {
			x.State.Host.RepeatReturn(*o)
		}
	}
	if failsForGood(code) {
		x.Refund(*o, fixed.Int{}, true) // A queued payout was never planned, or is proven unpaid.
	}
	if code == core.Halted && (!x.State.Refundable(*o) || o.Heir != "") && x.State.ReliesOnHaltedChain(*o) {
		// Its owner could not cancel it, or its heir would keep a whole coin from other payouts.
		x.Refund(*o, fixed.Int{}, false)
	}
	if code == core.PriceStale && x.State.Lending.NeedsStaleSupply(o.Account) {
		x.State.stall(o.ID, core.StallCaps) // It may be an ordinary outage, so the payout keeps its rank.
	}
	return code != core.OK
}

// cover charges an account for the loss that the locked shares of its payout have borne, and runs the gates again.
// The amount was signed, so it cannot shrink, and a withdrawal must not turn into a loan. In a pool with a deficit
// limit nothing is covered, so that the account's other shares leave only through the checks of a new request.
func (x *Execution) cover(o core.Outflow) core.Code {
	if x.State.Pools.Row(o.Asset).Impaired.Open {
		return core.NoCollateral
	}
	switch borrowed, code := x.lending().Cover(&o); {
	case code != core.OK:
		return code
	case borrowed && o.Kind != core.OutflowBorrow:
		return core.NoCollateral
	}
	x.State.Outflows.Put(o.ID, o)
	return x.State.PlanGates(o)
}

// PlanGates runs the checks that every plan of an account's payout repeats (spec: outflows R-12). The pool
// must not be paused, an account with debt must pass the health factor and LTV gates, and a recent liquidator
// needs fresh prices. Internal outflows and claims of suspended deposits do not depend on any price.
// A payout that passes them still waits in the queue while it AwaitsFinality.
func (s *State) PlanGates(o core.Outflow) core.Code {
	code := s.accountGates(o)
	if code == core.OK && s.AwaitsFinality(o) {
		return core.NotFinal
	}
	return code
}

// AwaitsFinality reports whether a queued payout depends on a deposit that is not final. One that is planned or
// holds a coin is not checked again, because its owner could otherwise hold up other payouts with a later request.
func (s *State) AwaitsFinality(o core.Outflow) bool {
	if o.Account == "" || o.State != core.Queued || o.Heir != "" {
		return false
	}
	return s.Lending.DependsOnUnfinal(o.Account, o.Asset, o.Kind == core.OutflowRefund)
}

func (s *State) accountGates(o core.Outflow) core.Code {
	if o.Account == "" {
		return core.OK
	}
	if s.Lending.Recalls(o) {
		return core.HealthFactor
	}
	if s.Pools.At(o.Asset).Paused {
		return core.Paused
	}
	if p := s.Pools.Row(o.Asset); o.Kind == core.OutflowWithdraw && p.WithdrawOff || !o.Netted.IsZero() && p.StopsNetting(o.Netted) {
		return core.Halted
	}
	if o.Kind == core.OutflowRefund {
		return core.OK
	}
	if a := s.Accounts.At(o.Account); a.Liquidated != 0 && s.Millis-a.Liquidated < s.Params.LiquidatorSec*1000 {
		if s.Version >= 3 {
			a.Positions = nil // Anybody can send it dust, and its gates check the prices that its debt depends on.
		}
		if code := s.Lending.Fresh(a, s.Params.PriceMaxAge, o.Asset); code != core.OK {
			return code
		}
	}
	code := s.Lending.Gates(o.Account)
	if code == core.OK && s.ReliesOnHaltedChain(o) {
		return s.Lending.BackedWithoutHaltedChains(o.Account)
	}
	return code
}

type gateState uint8

const (
	gatesOpen gateState = iota
	gatesWait           // the gates cannot be evaluated or payouts are stopped, so the batch waits
	gatesFail           // one of the outflows must no longer be paid
)

// batchGates returns the worst result of PlanGates over the outflows of a batch (spec: outflows R-12).
func (s *State) batchGates(b batches.Batch) gateState {
	if b.Cancel != "" {
		return gatesFail // The batch is to be cancelled.
	}
	worst := gatesOpen
	for _, id := range b.Outflows {
		o := s.Outflows.At(id)
		switch {
		case o.State == core.Hold:
			return gatesWait
		case failsForGood(s.PlanGates(o)):
			return gatesFail
		case s.ReliesOnHaltedChain(o) && s.PlanGates(o) != core.PriceStale:
			return gatesFail // Otherwise its nonce or its coins would block other payouts.
		case s.PlanGates(o) != core.OK:
			worst = gatesWait
		}
	}
	return worst
}

// failsForGood reports whether a code means that the account lacks collateral. For other codes the payout waits.
func failsForGood(c core.Code) bool {
	return c == core.HealthFactor || c == core.MaxLTV || c == core.NoCollateral
}
