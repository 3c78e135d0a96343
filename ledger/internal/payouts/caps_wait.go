package payouts

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// passingAllowance returns how much may pass, within an hour, the oldest payout that waits for a bucket.
// It is a quarter of what the slower bucket refills in that time, so that payout keeps the rest.
//
// Net caps still need it: in a bank run nobody deposits, and an account's first payout is exempt from
// the quarter, so a few large ones would hold up every small one for days. Inflow does not raise the
// allowance, so all of it benefits the waiting payout.
func (s *State) passingAllowance(asset string) fixed.Int {
	refill, day := s.Capacities(asset)
	if hourly := storage.Must(fixed.DivFloor(day, fixed.New(core.DayMillis/core.HourMillis))); refill.IsZero() || !day.IsZero() && hourly.Less(refill) {
		refill = hourly
	}
	return storage.Must(fixed.DivFloor(refill, fixed.New(capShare)))
}

// passes reports whether a payout is small enough to pass the one that its asset waits for.
func (t *capTurn) passes(s *State, o core.Outflow) bool {
	wait := t.blocked[o.Asset]
	if !s.Has(core.CapFloors) {
		return false
	}
	if !wait.counted {
		wait.counted, wait.allowance = true, s.passingAllowance(o.Asset)
		for _, d := range s.drawsUpTo(o.Asset, s.Millis, core.HourMillis) {
			if d.Outflow > wait.outflow {
				wait.allowance = minus(wait.allowance, d.Gross)
			}
		}
	}
	return !wait.allowance.Less(o.Gross) && t.small(s, o) && s.CapsLet(o)
}

// small reports whether an account takes at most half of the allowance within an hour with this payout,
// so that one account cannot take all of it.
func (t *capTurn) small(s *State, o core.Outflow) bool {
	t.count(s, o.Asset)
	taken := plus(t.had[o.Asset+"/"+o.Account].hour, o.Gross)
	return !storage.Must(fixed.DivFloor(s.passingAllowance(o.Asset), fixed.New(2))).Less(taken)
}

// capWaitSteps is how often per QueueSeconds the waiting time of a payout is updated while it waits for a cap.
const capWaitSteps = 8

// waitedForCap records that a queued payout was passed over for a cap. If it is payable on its own
// terms, the time until its refund begins again.
func (s *State) waitedForCap(id uint64, payable func(core.Outflow) bool) {
	s.stall(id, core.StallCaps)
	o := s.Outflows.At(id)
	if s.Has(core.CapFloors) && o.State == core.Queued && s.Millis-max(o.Created, o.Waited) >= s.Params.QueueSeconds*1000/capWaitSteps && payable(o) {
		o.Waited = s.Millis
		s.Outflows.Put(id, o)
	}
}

// payableOnItsTerms returns the test of waitedForCap for a pass over the queue.
func (x *Execution) payableOnItsTerms(t *queueTurn) func(core.Outflow) bool {
	return func(o core.Outflow) bool {
		code := x.Host.Trial().plan(o)
		if code == core.FeeTooHigh || code == core.BelowMin {
			t.failed[o.Asset]++
			return false
		}
		return true
	}
}

// RefundDue is the ledger time after which a queued payout is refunded unless it waits for a cap.
func (s *State) RefundDue(o core.Outflow) uint64 {
	return max(o.Created, o.Waited) + s.Params.QueueSeconds*1000
}

// ExpectedAfterCaps is the ledger time at which both buckets will have refilled for a queued payout
// and those that go before it, or 0 if they have room now. It is an estimate: it assumes the present
// capacities, no further requests, and no further inflow, which cannot be relied on before it is reconciled.
func (s *State) ExpectedAfterCaps(o core.Outflow) uint64 {
	if o.Account == "" || o.State != core.Queued {
		return 0
	}
	hour, day := s.Caps(o.Asset)
	ahead := s.aheadOf(o)
	wait := max(hour.refillMillis(ahead, o.Gross, core.HourMillis), day.refillMillis(ahead, o.Gross, core.DayMillis))
	if wait == 0 {
		return 0
	}
	return s.Millis + wait
}

// aheadOf is the sum of the queued payouts that draw on the buckets before o does.
func (s *State) aheadOf(o core.Outflow) fixed.Int {
	var t capTurn
	var older, inShare, small fixed.Int
	allowance := s.passingAllowance(o.Asset)
	for id := range s.Queue.All() {
		if id >= o.ID {
			break
		}
		other := s.Outflows.Row(id)
		if other.Asset != o.Asset || other.Account == "" || other.Stall == core.StallTerms {
			continue
		}
		if older = plus(older, other.Gross); t.share(s, *other) {
			if inShare = plus(inShare, other.Gross); t.small(s, *other) {
				small = plus(small, other.Gross)
			}
			t.planned(*other)
		}
	}
	switch {
	case !t.share(s, o):
		return older
	case s.Has(core.CapFloors) && t.small(s, o) && !allowance.Less(plus(small, o.Gross)):
		return small
	}
	return inShare
}

// refillMillis is the time until a bucket lets a payout pass after another amount has been drawn.
func (c Cap) refillMillis(ahead, gross fixed.Int, window uint64) uint64 {
	if c.Capacity.IsZero() || c.covers(plus(ahead, gross)) {
		return 0
	}
	ahead, c.Surplus = minus(ahead, c.Surplus), minus(c.Surplus, ahead)
	var calc fixed.Calc
	need := minus(calc.Add(calc.Add(c.Drawn, ahead), c.needs(gross)), c.Capacity)
	millis, fits := calc.MulDivCeil(need, fixed.New(window), c.Capacity).Uint64()
	if calc.Err() != nil || !fits {
		return core.MaxClockMillis
	}
	return min(millis, core.MaxClockMillis)
}
