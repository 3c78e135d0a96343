package ledger

import (
	"encoding/binary"
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

const (
	// maxFailedPlans is how many plans of an asset may fail in one tick before the remaining
	// payouts are only sampled. A plan costs up to a millisecond, and 10,000 may be queued.
	maxFailedPlans = 64

	// maxEthereumOpen bounds the transactions of a vault on Ethereum that are not final. Only
	// maxSenderInFlight of them may be unmined, which is what nodes keep for one sender.
	maxEthereumOpen = 256

	// coinWaitMillis is two rounds of six Bitcoin blocks. A payout that has lacked coins for
	// this long is no longer passed by younger ones while change is on its way back.
	coinWaitMillis = 2 * core.HourMillis

	// maxUnplannedKept is how many payouts that were refunded without ever being planned stay
	// in the state. They cost their owner nothing, so the oldest are forgotten.
	maxUnplannedKept = 10_000
)

// queueTurn is one pass over the queue of a chain.
type queueTurn struct {
	capTurn
	slots  estimateSlots
	failed map[string]int // plans that failed, by asset
	sample uint64         // beyond maxFailedPlans, one payout in so many is tried
}

// keepPlace lets no younger payout of the asset pass a client's payout in this turn.
func (t *queueTurn) keepPlace(o Outflow) {
	if o.Account != "" && o.Stall != StallTerms && !slices.Contains(t.unsure, o.Asset) {
		t.unsure = append(t.unsure, o.Asset)
	}
}

// queued returns the ids of a chain's queued outflows, oldest first.
func (s *State) queued(chain string) (ids []uint64) {
	for id := range s.Queue.all() {
		if a, _ := s.Asset(s.Outflows.row(id).Asset); a.Chain == chain {
			ids = append(ids, id)
		}
	}
	return ids
}

// inPlanOrder sorts the queued outflows of a chain. They go oldest first, with three exceptions:
//
//   - Gas for sweeps goes in the order of what the sweeps are worth, largest first.
//   - Each account's first payout of bitcoin goes before anybody's further ones, because every
//     payout holds a coin for six blocks.
//   - Payouts that stalled on their own terms go last.
func (s *State) inPlanOrder(ids []uint64) []uint64 {
	var gas, first, further, stalled []uint64
	worth, seen := map[uint64]fixed.Int{}, map[AccountID]bool{}
	for _, id := range ids {
		switch o := s.Outflows.row(id); {
		case o.Kind == OutflowGas:
			gas = append(gas, id)
		case o.Stall == StallTerms:
			stalled = append(stalled, id)
		case o.Asset == custody.BtcAsset && !o.Boosted && o.Account != "" && seen[o.Account]:
			further = append(further, id)
		default:
			first = append(first, id)
			seen[o.Account] = seen[o.Account] || !o.Boosted
			if o.After != 0 {
				var c fixed.Calc // an overflow only affects the order
				a, _ := s.Asset(o.Asset)
				worth[o.After] = c.MulDivFloor(o.Gross, s.Prices.at(a.ID).Low, c.Pow10(a.Decimals))
			}
		}
	}
	slices.SortStableFunc(gas, func(a, b uint64) int { return worth[b].Cmp(worth[a]) })
	return slices.Concat(gas, first, further, stalled)
}

// planPayouts plans the queued outflows of a chain.
func (x *execution) planPayouts(chain string) {
	ids := x.s.queued(chain)
	if len(ids) == 0 {
		return
	}
	t := queueTurn{slots: x.s.estimateSlots(true), failed: map[string]int{}, sample: uint64(len(ids)/maxFailedPlans + 1)}
	for _, id := range x.s.inPlanOrder(ids) {
		x.planInTurn(&t, x.s.Outflows.at(id))
	}
	for _, o := range t.rest(x.s) {
		if o = x.s.Outflows.at(o.ID); x.s.CapsLet(o) {
			x.planOrRequest(&t, o, true)
		}
	}
	for _, o := range t.later {
		x.s.stall(o.ID, StallCaps)
	}
}

func (x *execution) planInTurn(t *queueTurn, o Outflow) {
	s := x.s
	ask, asked := s.Gas.get(gasKey(o.ID))
	switch first := s.Outflows.at(o.After); {
	case o.After != 0 && first.State != Mined && first.State != Paid:
		return
	case o.Boosted && o.Heir == "":
		return // planBoosted pays these in rounds
	case t.failed[o.Asset] >= maxFailedPlans && (binary.BigEndian.Uint64(s.Head[:])+o.ID)%t.sample != 0:
		return
	case o.Account != "" && x.refused(o):
		return
	case ask.Fails:
		s.stall(o.ID, StallTerms)
		return
	case asked && ask.open():
		if ask.awaited(s.Millis) {
			t.keepPlace(o)
		}
		return
	case o.Account != "" && slices.Contains(t.unsure, o.Asset):
		if o.Asset != custody.BtcAsset && t.slots.free(o.Asset) > 0 && !asked {
			x.planOrRequest(t, o, false) // it is estimated along with the older one, but does not pass it
		}
		return
	}
	if !t.next(s, o, func() bool { return x.planOrRequest(t, o, false) == OK }) {
		if slices.Contains(t.blocked, o.Asset) {
			s.stall(o.ID, StallCaps)
		}
		return
	}
	if x.planOrRequest(t, o, true) == OK {
		t.planned(o)
	}
}

// planOrRequest plans an outflow, for real or on a copy. If that fails, it requests what is
// missing: an estimate, more gas, or larger coins.
func (x *execution) planOrRequest(t *queueTurn, o Outflow, keep bool) (code Code) {
	if keep {
		code = x.try(func(x *execution) Code { return x.plan(o) })
	} else {
		code = x.trial().plan(o)
	}
	if code == OK {
		return OK
	}
	s := x.s
	a, _ := s.Asset(o.Asset)
	t.failed[o.Asset]++
	switch {
	case code == GasUnknown:
		// A stalled payout is estimated again every ten minutes, and leaves half of the slots to the others.
		if free := t.slots.free(a.ID); free > maxGasAsks/2 || free > 0 && o.Stall != StallTerms {
			t.slots.request(s, gasKey(o.ID), a.ID, s.callOfOutflow(o))
		}
		t.keepPlace(o)
	case code == FeeTooHigh && s.aboveMaxRate(a.Chain):
		// Nothing is planned on the chain, whatever its owner signed.
	case code == FeeTooHigh && o.Kind == OutflowSweep:
		x.refuelSweep(o, a)
	case code == FeeTooHigh || code == BelowMin:
		s.stall(o.ID, StallTerms)
	case a.Chain == Bitcoin && (code == NoLiquidity || code == OutflowCap):
		change := s.returningChange()
		if !change.IsZero() && s.Millis-o.Created > coinWaitMillis {
			t.keepPlace(o)
		}
		if keep && code == OutflowCap && change.Less(o.Gross) { // dust is not merged for a payout that the change will cover
			x.consolidate(address.RoleMinter, maxInputs)
		}
	}
	return code
}

// aboveMaxRate reports whether Ethereum's fees exceed the most that the cluster ever pays.
func (s *State) aboveMaxRate(chain string) bool {
	c, _ := s.Chain(chain)
	r := s.Rates.at(chain)
	return chain == Ethereum && r.Tip+2*r.Rate > c.MaxRate
}

// returningChange is the change of the minter's recent transactions that are not final yet. An
// older transaction may be stuck, and nothing waits for it.
func (s *State) returningChange() fixed.Int {
	var sum uint64
	for id := range s.Live.all() {
		b := s.Batches.row(id)
		if b.Chain != Bitcoin || b.Vault != address.RoleMinter || s.Millis-b.Attempts[0].Millis >= coinWaitMillis {
			continue
		}
		for _, out := range b.Newest().Bitcoin.Outputs {
			if out.Outflow == 0 {
				sum += out.Sats
			}
		}
	}
	return fixed.New(sum)
}

// stall records why a client's queued payout was passed over.
func (s *State) stall(id uint64, why Stall) {
	if o := s.Outflows.at(id); s.Version >= 3 && o.Account != "" && o.State == Queued && o.Stall < why {
		o.Stall = why
		s.Outflows.put(id, o)
	}
}

// numberedSlotFree reports whether one more transaction for an outflow may be in flight on a
// numbered chain. These chains take transactions in any order, so a payout that has to be
// retried gives up its slot; it ends after maxNumberedTries. Sweeps have slots of their own, which they get when they are created.
func (s *State) numberedSlotFree(o Outflow, vault Sender) bool {
	if vault.Open < maxSenderInFlight || s.Version < 3 {
		return vault.Open < maxSenderInFlight
	}
	first := 0
	for id := range s.Live.all() {
		b := s.Batches.row(id)
		if b.Kind != BatchPay {
			continue
		}
		if other := s.Outflows.row(b.Outflows[0]); other.Asset == o.Asset && other.Kind != OutflowSweep && b.Newest().K == 0 {
			first++
		}
	}
	return o.Kind == OutflowSweep || first < maxSenderInFlight
}

// ethereumSlot reports whether a vault on Ethereum may have one more transaction in flight, and
// returns the most that its open transactions take from its float. From rules version 3 on a
// transaction gives up its slot when it is mined, not a quarter of an hour later when it is final.
func (s *State) ethereumSlot(vault Sender) (committed fixed.Int, free bool) {
	if s.Version < 3 || vault.Open == 0 {
		return committed, vault.Open < maxSenderInFlight
	}
	native, _ := s.Native(Ethereum)
	unmined := 0
	for id := range s.Live.all() {
		b := s.Batches.row(id)
		if b.Chain != Ethereum || b.Newest().Ethereum.From != vault.Address {
			continue
		}
		if b.Spent == nil {
			unmined++
		}
		if o := s.Outflows.row(b.Outflows[0]); o.Asset != native.ID || o.Account == "" { // ether for a client pays its own gas
			committed = must(fixed.Add(committed, s.mostTaken(*b, native)))
		}
	}
	return committed, unmined < maxSenderInFlight && vault.Open < maxEthereumOpen
}

// trimQueue keeps an asset's queue within MaxOpenOutflows after a payout was added. It refunds
// the oldest payout that stalled on its own terms, or else the smallest one. If that would be
// the new payout, it returns OUTFLOW_CAP. To keep out a payout of some amount, a stranger must
// therefore have 10,000 times that amount waiting.
func (x *execution) trimQueue(added Outflow) Code {
	s := x.s
	if s.Version < 3 || s.Queue.len() <= MaxOpenOutflows {
		return OK
	}
	count, victim := 0, &added
	for id := range s.Queue.all() {
		o := s.Outflows.row(id)
		if o.Asset != added.Asset || o.Account == "" {
			continue
		}
		if count++; o.Binding == 0 && victim.Stall != StallTerms && (o.Stall == StallTerms || o.Gross.Less(victim.Gross)) {
			victim = o
		}
	}
	switch {
	case count <= MaxOpenOutflows:
		return OK
	case victim.ID == added.ID || s.quenching(): // after a disaster recovery a queued payout may have been paid
		return OutflowCap
	}
	x.refund(*victim, fixed.Int{}, victim.Stall != 0)
	return OK
}

// forgetUnplanned notes a payout that was refunded, and if it was never planned, forgets the
// oldest such payout beyond maxUnplannedKept. The borrow of a simple loan is kept with its loan.
func (s *State) forgetUnplanned(o Outflow) {
	if s.Version < 3 || o.Batch != 0 || o.Binding != 0 || s.Loans.at(o.Account).Outflow == o.ID {
		return
	}
	first, oldest, _ := s.FreeRefunds.first()
	s.FreeRefunds.put(first+uint64(s.FreeRefunds.len()), o.ID)
	if s.FreeRefunds.len() > maxUnplannedKept {
		s.FreeRefunds.delete(first)
		s.Outflows.delete(oldest)
	}
}
