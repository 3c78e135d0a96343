package payouts

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// How payouts, sweeps and estimates are scheduled under protocol versions 1 and 2. For later
// versions, see queue.go, sweep.go and estimates.go.

// PlanSweeps queues the sweeps of waiting deposits to the hot vault, each with a gas transfer if
// its address lacks gas. From protocol version 3 on, PlanDueSweeps replaces it.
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

// nextSweep selects the deposits for the next sweep. It takes all of them, except that one from a reverted sweep
// goes alone. A deposit that a reorganization removed thus blocks no other, and wastes gas at most twice.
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

// PlanQueue plans the queued outflows, oldest first, and skips those that cannot be planned for a
// reason of their own (spec: outflows R-11). From protocol version 3 on, PlanPayouts replaces it.
func (x *Execution) PlanQueue() {
	t, room := capTurn{}, x.State.gasRoom()
	for _, id := range x.State.Queue.Keys() {
		o := x.State.Outflows.At(id)
		if first := x.State.Outflows.At(o.After); o.After != 0 && first.State != core.Mined && first.State != core.Paid {
			continue
		}
		if o.Boosted && o.Heir == "" {
			continue // PlanBoosted pays these in batches.
		}
		if o.Account != "" && x.refused(&o) {
			continue
		}
		if x.State.refusedByToken(o) {
			continue // It does not block other payouts.
		}
		if o.Account != "" && slices.Contains(t.unsure, o.Asset) {
			if room > 0 {
				x.tryPlan(o, &room) // It is estimated too, but does not pass older payouts.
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
		if a, _ := x.State.Asset(o.Asset); code == core.OutflowCap && core.IsUTXO(a.Chain) {
			x.Consolidate(a.Chain, address.RoleMinter, MaxInputs) // Wait for larger coins (spec: outflows U6).
		}
	}
	for _, o := range t.rest(x.State) {
		if x.State.CapsLet(o) {
			x.planNow(o, &room)
		}
	}
}

// planNow plans an outflow, or requests its gas estimate. room counts the requests that may still be made.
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

// askGas requests an estimate, unless the request exists or there is no room.
func (x *Execution) askGas(of string, ask GasAsk, room *int) {
	s := x.State
	if s.Gas.Has(of) || *room <= 0 {
		return
	}
	*room--
	ask.Millis = s.Millis
	s.Gas.Put(of, ask)
}

// gasRoom returns how many more estimates may be requested now.
func (s *State) gasRoom() int { return MaxGasAsks - len(s.GasAsks()) }

// ForgetGas drops expired estimates, and requests that failed or got no answer. From protocol
// version 3 on, RenewEstimates replaces it.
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
