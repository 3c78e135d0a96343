package payouts

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// How payouts, sweeps and estimates are scheduled under protocol versions 1 and 2. For later
// versions, see queue.go, sweep.go and estimates.go.

// PlanSweeps plans the way into the hot address for deposits that wait at their
// own: one gas transfer where gas is missing, one token transfer. From rules version 3 on,
// planDueSweeps takes its place.
func (x *Execution) PlanSweeps() {
	room := x.State.gasRoom()
	for _, key := range x.State.Waiting.Keys() {
		if x.try(func(x *Execution) core.Code { return x.planSweep(key) }) == core.GasUnknown {
			ids, _ := x.State.nextSweep(x.State.Waiting.At(key))
			first := x.State.Inflows.At(ids[0])
			a, _ := x.State.Asset(first.Asset)
			hot, _ := x.State.Custody.Vault(a.Chain, address.RoleHot)
			x.askGas(ids[0], callOf(first.Address, hot.Address, a, x.State.Sum(ids)), &room)
		}
	}
}

func (x *Execution) planSweep(key string) core.Code {
	s := x.State
	ids, rest := s.nextSweep(s.Waiting.At(key))
	a, _ := s.Asset(s.Inflows.At(ids[0]).Asset)
	return sweeperOf(a.Chain).planLegacySweep(x, a, key, ids, rest)
}

// nextSweep says which of the waiting deposits the next sweep carries: all, but
// one that was in a reverted sweep goes alone, so that a deposit that is not
// there (its block was reorganised away) holds up no other and burns gas twice
// at most.
func (s *State) nextSweep(ids []string) (now, later []string) {
	if s.Inflows.At(ids[0]).Reverts > 0 {
		return ids[:1:1], slices.Clone(ids[1:])
	}
	for _, id := range ids {
		if s.Inflows.At(id).Reverts > 0 {
			later = append(later, id)
		} else {
			now = append(now, id)
		}
	}
	return now, later
}

// PlanQueue plans what is owed, oldest first, and passes over what cannot be
// planned for a reason of its own (spec: outflows R-11). From rules version 3 on,
// planPayouts takes its place.
func (x *Execution) PlanQueue() {
	t, room := capTurn{}, x.State.gasRoom()
	for _, id := range x.State.Queue.Keys() {
		o := x.State.Outflows.At(id)
		if first := x.State.Outflows.At(o.After); o.After != 0 && first.State != core.Mined && first.State != core.Paid {
			continue
		}
		if o.Boosted && o.Heir == "" {
			continue // in rounds, many at once
		}
		if o.Account != "" && x.refused(o) {
			continue
		}
		if x.State.refusedByToken(o) {
			continue // for a reason of its own: it holds up nobody
		}
		if o.Account != "" && slices.Contains(t.unsure, o.Asset) {
			if room > 0 {
				x.tryPlan(o, &room) // members are asked about it too, and it passes nobody
			}
			continue
		}
		known := func(c core.Code) core.Code {
			if c == core.GasUnknown && o.Account != "" {
				t.unsure = append(t.unsure, o.Asset)
			}
			return c
		}
		if !t.next(x.State, o, func() bool { return known(x.tryPlan(o, &room)) == core.OK }) {
			continue
		}
		code := known(x.planNow(o, &room))
		if code == core.OK {
			t.planned(o)
		}
		if a, _ := x.State.Asset(o.Asset); code == core.OutflowCap && a.Chain == core.Bitcoin {
			x.Consolidate(address.RoleMinter, MaxInputs) // it waits for fewer, larger coins (spec: outflows U6)
		}
	}
	for _, o := range t.rest(x.State) {
		if x.State.CapsLet(o) {
			x.planNow(o, &room)
		}
	}
}

// planNow plans an outflow, or has members asked what gas it needs. room is for so many
// further asks.
func (x *Execution) planNow(o core.Outflow, room *int) core.Code {
	return x.asked(o, x.try(func(x *Execution) core.Code { return x.plan(o) }), room)
}

// tryPlan is planNow on a copy.
func (x *Execution) tryPlan(o core.Outflow, room *int) core.Code {
	return x.asked(o, x.Host.Trial().plan(o), room)
}

func (x *Execution) asked(o core.Outflow, code core.Code, room *int) core.Code {
	if code != core.GasUnknown {
		return code
	}
	x.askGas(GasKey(o.ID), x.State.callOfOutflow(o), room)
	return code
}

// askGas has members estimate a payment of an asset.
func (x *Execution) askGas(of string, ask GasAsk, room *int) {
	s := x.State
	if s.Gas.Has(of) || *room <= 0 {
		return
	}
	*room--
	ask.Millis = s.Millis
	s.Gas.Put(of, ask)
}

// gasRoom is how many transactions more members may be asked about now.
func (s *State) gasRoom() int { return MaxGasAsks - len(s.GasAsks()) }

// ForgetGas drops estimates that are too old to plan with, and what nobody answered. From
// rules version 3 on, renewEstimates takes its place.
func (x *Execution) ForgetGas() {
	if x.State.Version >= 3 {
		return
	}
	for _, of := range x.State.Gas.Keys() {
		a, good := x.State.Gas.At(of), uint64(GasGoodMillis)
		if a.Gas == 0 {
			good = gasFailMillis
		}
		if x.State.Millis-a.Millis > good {
			x.State.Gas.Delete(of)
		}
	}
}
