package payouts

import (
	"encoding/binary"
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

const (
	// maxFailedPlans is how many plans of an asset may fail in one tick before the remaining
	// payouts are only sampled. A plan costs up to a millisecond, and 10,000 may be queued.
	maxFailedPlans = 64

	// MaxUnplannedKept is how many payouts that were refunded without ever being planned stay
	// in the state. They cost their owner nothing, so the oldest are forgotten.
	MaxUnplannedKept = 10_000
)

// queueTurn is one pass over the queue of a chain.
type queueTurn struct {
	capTurn
	reversed []core.AccountID // ReversedDepositors
	slots    estimateSlots
	failed   map[string]int // plans that failed, by asset
	sample   uint64         // beyond maxFailedPlans, one payout in so many is tried
	behind   map[string]int // payouts that wait behind another one, by asset
	full     []string       // assets whose vault has no slot for a further payout
	crowded  []string       // EVM vaults whose window has no room for the next outflow, which smaller ones must not pass
}

// sampled reports whether a payout belongs to the few of a backlog that this turn examines.
func (t *queueTurn) sampled(s *State, o core.Outflow) bool {
	return (binary.BigEndian.Uint64(s.Head[:])+o.ID)%t.sample == 0
}

// skips reports whether a user's payout is left alone in this turn. It cannot be planned, because an older
// one waits or all slots are taken, so only its gates and its waiting time would be looked at.
func (t *queueTurn) skips(s *State, o core.Outflow) bool {
	if !s.Has(core.BoundedPlanning) || o.Account == "" {
		return false
	}
	if !slices.Contains(t.full, o.Asset) && !slices.Contains(t.unsure, o.Asset) && (t.blocked[o.Asset] == nil || t.passes(s, o)) {
		return false
	}
	t.behind[o.Asset]++
	return t.behind[o.Asset] > maxFailedPlans && !t.sampled(s, o)
}

// keepPlace lets no younger payout of the asset pass a user's payout in this turn.
func (t *queueTurn) keepPlace(o core.Outflow) {
	if o.Account != "" && o.Stall != core.StallTerms && !slices.Contains(t.unsure, o.Asset) {
		t.unsure = append(t.unsure, o.Asset)
	}
}

// Queued returns the ids of a chain's queued outflows, oldest first.
func (s *State) Queued(chain string) (ids []uint64) {
	for id := range s.Queue.All() {
		if a, _ := s.Asset(s.Outflows.Row(id).Asset); a.Chain == chain {
			ids = append(ids, id)
		}
	}
	return ids
}

// chainOf returns the chain of an outflow.
func (s *State) chainOf(o core.Outflow) string {
	a, _ := s.Asset(o.Asset)
	return a.Chain
}

// inPlanOrder sorts the queued outflows of a chain. They go oldest first, with three exceptions:
//
//   - Gas for sweeps goes in the order of what the sweeps are worth, largest first.
//   - Each account's first payout on a UTXO chain goes before anybody's further ones, because every
//     payout holds a coin until it is final.
//   - Payouts that stalled on their own terms go last.
func (s *State) inPlanOrder(ids []uint64) []uint64 {
	var gas, first, further, stalled []uint64
	worth, seen := map[uint64]fixed.Int{}, map[core.AccountID]bool{}
	for _, id := range ids {
		switch o := s.Outflows.Row(id); {
		case o.Kind == core.OutflowGas:
			gas = append(gas, id)
		case o.Stall == core.StallTerms:
			stalled = append(stalled, id)
		case s.CoinChain(o.Asset) != "" && !o.Boosted && o.Account != "" && seen[o.Account]:
			further = append(further, id)
		default:
			first = append(first, id)
			seen[o.Account] = seen[o.Account] || !o.Boosted
			if o.After != 0 {
				var c fixed.Calc // an overflow only affects the order
				a, _ := s.Asset(o.Asset)
				worth[o.After] = c.MulDivFloor(o.Gross, s.Prices.At(a.ID).Low, c.Pow10(a.Decimals))
			}
		}
	}
	slices.SortStableFunc(gas, func(a, b uint64) int { return worth[b].Cmp(worth[a]) })
	return slices.Concat(gas, first, further, stalled)
}

// PlanPayouts plans the queued outflows of a chain.
func (x *Execution) PlanPayouts(chain string) {
	if core.IsEVM(chain) && x.State.Has(core.FloatRefills) && x.Every(address.OnNetwork(chain, "refill"), refillSeconds) {
		x.refillGasVault(chain)
	}
	x.planQueued(x.State.Queued(chain))
}

func (x *Execution) planQueued(ids []uint64) {
	if len(ids) == 0 {
		return
	}
	t := queueTurn{reversed: x.State.ReversedDepositors(), slots: x.State.estimateSlots(true), sample: uint64(len(ids)/maxFailedPlans + 1)}
	t.failed, t.behind = map[string]int{}, map[string]int{}
	for _, id := range x.State.inPlanOrder(ids) {
		o := x.State.Outflows.At(id)
		queued := o.State == core.Queued || !x.State.Has(core.MarketFees) // A sweep is withdrawn with its gas.
		if queued && !t.skips(x.State, o) {
			x.planInTurn(&t, o)
		}
	}
	for _, o := range t.rest(x.State) {
		if o = x.State.Outflows.At(o.ID); x.State.CapsLet(o) && !slices.Contains(t.full, o.Asset) {
			x.planOrRequest(&t, o, true)
		}
	}
	for _, o := range t.later {
		x.State.waitedForCap(o.ID, x.payableOnItsTerms(&t))
	}
}

func (x *Execution) planInTurn(t *queueTurn, o core.Outflow) {
	s := x.State
	ask, asked := s.Gas.Get(GasKey(o.ID))
	switch first := s.Outflows.At(o.After); {
	case o.After != 0 && first.State != core.Mined && first.State != core.Paid && (first.State != core.Refunded || !s.Has(core.Rekey)):
		return
	case o.Boosted && o.Heir == "":
		return // PlanBoosted pays these in batches.
	case t.failed[o.Asset] >= maxFailedPlans && !t.sampled(s, o):
		return
	case o.Account != "" && (x.refused(&o) || slices.Contains(t.reversed, o.Account) || slices.Contains(t.full, o.Asset)):
		return
	case ask.Fails:
		s.stall(o.ID, core.StallTerms)
		return
	case asked && ask.Open():
		if ask.awaited(s.Millis) {
			t.keepPlace(o)
		}
		return
	case o.Account != "" && slices.Contains(t.unsure, o.Asset):
		if s.CoinChain(o.Asset) == "" && t.slots.free(o.Asset) > 0 && !asked {
			x.planOrRequest(t, o, false) // it is estimated along with the older one, but does not pass it
		}
		return
	}
	if !t.next(s, o, func() bool { return x.planOrRequest(t, o, false) == core.OK }) {
		if t.blocked[o.Asset] != nil {
			s.waitedForCap(o.ID, x.payableOnItsTerms(t))
		}
		return
	}
	if x.planOrRequest(t, o, true) == core.OK {
		t.planned(o)
	}
}

// planOrRequest plans an outflow, for real or on a copy. If that fails, it requests what is
// missing: an estimate, more gas, or larger coins.
func (x *Execution) planOrRequest(t *queueTurn, o core.Outflow, keep bool) (code core.Code) {
	from, _ := x.State.Custody.SenderOf(o)
	switch {
	case slices.Contains(t.crowded, from.Address):
		code = core.OutflowCap
	case keep:
		code = x.try(func(x *Execution) core.Code { return x.plan(o) })
		if code == core.OutflowCap && core.IsEVM(from.Chain) && x.State.Has(core.GasWindow) {
			t.crowded = append(t.crowded, from.Address)
		}
	default:
		code = x.Host.Trial().plan(o)
	}
	if code == core.OK {
		return core.OK
	}
	s := x.State
	a, _ := s.Asset(o.Asset)
	t.failed[o.Asset]++
	switch {
	case code == core.GasUnknown:
		// A stalled payout is estimated again every ten minutes, and leaves half of the slots to the others.
		if free := t.slots.free(a.ID); free > MaxGasAsks/2 || free > 0 && o.Stall != core.StallTerms {
			t.slots.request(s, GasKey(o.ID), a.ID, s.callOfOutflow(o))
		}
		t.keepPlace(o)
	case code == core.OutflowCap && !core.IsUTXO(a.Chain) && o.Account != "" && s.Has(core.BoundedPlanning):
		t.full = append(t.full, o.Asset)
	case plannerOf(a.Chain).planFailed(x, t, o, code, keep):
	case code == core.FeeTooHigh || code == core.BelowMin:
		s.stall(o.ID, core.StallTerms)
	}
	return code
}

// stall records why a user's queued payout was passed over.
func (s *State) stall(id uint64, why core.Stall) {
	if o := s.Outflows.At(id); s.Version >= 3 && o.Account != "" && o.State == core.Queued && o.Stall < why {
		o.Stall = why
		s.Outflows.Put(id, o)
	}
}

// trimQueue keeps an asset's queue within MaxOpenOutflows after a payout was added. It refunds
// the oldest payout that stalled on its own terms, or else the smallest one. If that would be
// the new payout, it returns OUTFLOW_CAP. To keep out a payout of some amount, a stranger must
// therefore have 10,000 times that amount waiting.
func (x *Execution) trimQueue(added core.Outflow) core.Code {
	s := x.State
	if s.Version < 3 || s.Queue.Len() <= MaxOpenOutflows {
		return core.OK
	}
	count, victim := 0, &added
	for id := range s.Queue.All() {
		o := s.Outflows.Row(id)
		if o.Asset != added.Asset || o.Account == "" {
			continue
		}
		if count++; o.Binding == 0 && victim.Stall != core.StallTerms && (o.Stall == core.StallTerms || o.Gross.Less(victim.Gross)) {
			victim = o
		}
	}
	switch {
	case count <= MaxOpenOutflows:
		return core.OK
	case victim.ID == added.ID || s.Host.Quenching() || s.Host.InDoubt(*victim): // after a disaster recovery a queued payout may have been paid
		return core.OutflowCap
	}
	x.Refund(*victim, fixed.Int{}, victim.Stall != 0)
	return core.OK
}

// Expire refunds the queued payouts that have waited beyond their deadline and can safely be refunded.
func (x *Execution) Expire(queued []uint64) {
	for _, id := range queued {
		o := x.State.Outflows.At(id)
		if o.Account != "" && (x.State.Refundable(o) || x.State.refusedByToken(o)) && x.State.Millis > x.State.RefundDue(o) &&
			!x.State.Host.InDoubt(o) && !x.State.ProofInDoubt(o) {
			x.refundExpired(o, o.Stall != 0)
		}
	}
}
