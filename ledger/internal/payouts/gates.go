package payouts

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// refused evaluates the gates of an account that owes anew, at the moment of
// the plan: whoever orders the log could otherwise hold a borrow back and enter
// it later, with hindsight, at the old price (spec: outflows R-12). What cannot
// be evaluated waits; what fails before any plan is refunded.
func (x *Execution) refused(o core.Outflow) bool {
	if x.State.Host.InDoubt(o) || x.State.Host.AwaitsDebit(o.Account) {
		return true
	}
	code := x.State.PlanGates(o)
	if failsForGood(code) {
		x.Refund(o, fixed.Int{}, true) // QUEUED: never planned, or proven unpaid
	}
	if code == core.PriceStale && x.State.Lending.NeedsStaleSupply(o.Account) {
		x.State.stall(o.ID, core.StallCaps) // It may be an ordinary outage, so the payout keeps its rank.
	}
	return code != core.OK
}

// PlanGates is what every plan of an outflow of an account evaluates anew (spec:
// outflows R-12): PAUSED; of an account that owes, both gates; of one that
// liquidated lately, that the prices of what it holds and is paid are fresh.
// Custody's own outflows and claims from suspense depend on no price.
func (s *State) PlanGates(o core.Outflow) core.Code {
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
	return s.Lending.Gates(o.Account)
}

type gateState uint8

const (
	gatesOpen gateState = iota
	gatesWait           // cannot be evaluated, or stopped: what is paid waits
	gatesFail           // one of the outflows must not be paid any more
)

// batchGates evaluates, for every outflow of a batch, what every plan that pays
// it evaluates anew (spec: outflows R-12).
func (s *State) batchGates(b batches.Batch) gateState {
	if b.Cancel != "" {
		return gatesFail // by vote
	}
	worst := gatesOpen
	for _, id := range b.Outflows {
		o := s.Outflows.At(id)
		switch {
		case o.State == core.Hold:
			return gatesWait
		case failsForGood(s.PlanGates(o)):
			return gatesFail
		case s.PlanGates(o) != core.OK:
			worst = gatesWait
		}
	}
	return worst
}

// failsForGood: the account has become too weak. Everything else is a matter of
// waiting.
func failsForGood(c core.Code) bool {
	return c == core.HealthFactor || c == core.MaxLTV || c == core.NoCollateral
}
