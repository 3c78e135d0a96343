package ledger

import (
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// EventDelayed is the name of the event that begins a delay. Its Note is the DelayReason.
const EventDelayed = "liquidation-delayed"

const (

	// defaultOutageGraceSeconds leaves a borrower about an hour to notice and to send bitcoin, and
	// the deposit six blocks to count.
	defaultOutageGraceSeconds = 7_200

	// graceShareBps is the part of an account's debt that a position must be worth for an outage of
	// its asset to count. Otherwise dust of an unreliable asset would earn a grace period.
	graceShareBps = 1_000

	// graceMarginBps is the value that collateral must have during a grace period, relative to the debt plus
	// its bonus. It leaves room for a jump of 6% and for the minute that confirms it, at 0.7% a round.
	graceMarginBps = 11_000
)

// usedMillis returns how much of its MaxDelayMillis a loan has used. Evaluations are 15 seconds apart, so
// a gap beyond the life of a price is an outage, in which nobody could liquidate.
func (s *State) usedMillis(d Delay) uint64 {
	if d.Since == 0 {
		return d.UsedMillis
	}
	return d.UsedMillis + min(s.Millis-d.Since, s.Params.LiquidationAge*1000)
}

// OutageGraceSeconds is the length of the grace period.
func (s *State) OutageGraceSeconds() uint64 {
	if s.Params.OutageGraceSeconds == 0 {
		return defaultOutageGraceSeconds
	}
	return s.Params.OutageGraceSeconds
}

// newGraceEnd is the end of a grace period that begins now: OutageGraceSeconds after the next accrual.
func (s *State) newGraceEnd() uint64 {
	return (s.Time()/lending.AccrualSeconds+1)*lending.AccrualSeconds + s.OutageGraceSeconds()
}

// extendGrace begins a new grace period in a pool.
func (s *State) extendGrace(pool string) {
	until := s.newGraceEnd()
	if p, ok := s.Pools.get(pool); ok && s.Version >= 3 && p.LiqGraceUntil < until {
		p.LiqGraceUntil = until
		s.Pools.put(pool, p)
	}
}

// noteOutages begins a grace period in every pool that has resumed, or whose chain is unobserved.
// The pause of a single member is not among the causes: it only stops sweeps, deposits protect
// a loan without them, and one member must not be able to suspend all liquidations.
func (s *State) noteOutages() {
	for _, pool := range s.Pools.rw.Keys() {
		if s.resumed(pool) || s.unobserved(s.Pools.rw.Row(pool).Chain) {
			s.extendGrace(pool)
		}
		if p, stopped := s.Pools.at(pool), s.stopped(pool); p.WasStopped != stopped {
			p.WasStopped = stopped
			s.Pools.put(pool, p)
		}
	}
}

// resumed reports whether a pool's pause or halt has ended since the last tick.
func (s *State) resumed(pool string) bool { return s.Pools.rw.Row(pool).WasStopped && !s.stopped(pool) }

// stopped reports whether a pool is paused or halted. Its deposits are attested meanwhile, and
// protect loans, so its grace period begins only afterwards.
func (s *State) stopped(pool string) bool {
	return s.Pools.rw.Row(pool).Paused || s.OutflowsHalt != "" || s.HaltOf(pool) != "" || s.AwaitsRefresh()
}

// unobserved reports whether members have stopped observing a chain, and so its deposits. Fee rates
// show that, because members report them at fixed intervals, which blocks do not have. A network that
// has stalled counts too, because no deposit there can become final.
func (s *State) unobserved(chain string) bool {
	r, ok := s.Rates.get(chain)
	return ok && s.Millis-r.Millis > max(s.Params.FeeMaxAgeMillis, s.Params.LiquidationAge*1000) || s.Stalled(chain)
}

// graceEnd is the ledger time, in seconds, until which an account with these legs is in a grace
// period.
func (s *State) graceEnd(legs []lending.Leg, b lending.Backing) (until uint64) {
	var c fixed.Calc
	least := c.MulDivCeil(b.Debt, fixed.New(graceShareBps), fixed.Bps)
	for i := range legs {
		l := &legs[i]
		end := s.Pools.rw.Row(l.Pool).LiqGraceUntil
		if s.resumed(l.Pool) {
			end = max(end, s.newGraceEnd())
		}
		if end > until && !c.Int(l.CollValue(l.Supply)).Max(c.Int(l.DebtValue(l.Debt))).Less(least) {
			until = end
		}
	}
	return until
}

// delayOfLoan returns the reason why an account cannot be liquidated although it is unhealthy, and until
// when at the latest, in ledger time, ms. Pools must be synced.
func (s *State) delayOfLoan(a Account, queued *lending.QueuedPayouts) (why DelayReason, until uint64) {
	used := s.usedMillis(s.Delays.at(a.ID))
	if s.Version < 3 || used >= MaxDelayMillis {
		return "", 0
	}
	legs, code := lendingOf(s).Legs(a, lending.Generous)
	if code != OK || healthy(legs) {
		return "", 0
	}
	b, err := lending.BackingOf(legs)
	if err != nil || lendingOf(s).Insolvent(a.ID, legs, b) {
		return "", 0 // A write-off is never postponed.
	}
	until = s.Millis + MaxDelayMillis - used
	if v := s.asIfDone(a, legs, s.incomingFor(a.ID), queued); v.healthy() || s.softenedByRetiredDeposit(a, legs, queued) {
		return v.reason(), until
	}
	if !s.affordsGrace(legs, b) {
		return "", 0 // Lenders would pay for a grace period.
	}
	if s.Millis < s.Delays.at(a.ID).EtherUntil || hidesEther(queued, s, a.ID) {
		return DelayOutage, until
	}
	if end := max(s.graceEnd(legs, b)*1000, s.excusedUntil(a.ID)); s.Millis < end {
		return DelayOutage, min(until, end)
	}
	return "", 0
}

// affordsGrace reports whether a loan has enough supply to wait for the end of a grace period.
func (s *State) affordsGrace(legs []lending.Leg, b lending.Backing) bool {
	if !s.Has(core.TimelyLiquidations) {
		return !b.Supply.Less(b.Debt)
	}
	var c fixed.Calc
	var repayable fixed.Int // what liquidators would repay for all of the supply
	for i := range legs {
		l := &legs[i]
		repayable = c.Add(repayable, c.MulDivFloor(c.Int(l.CollValue(l.Supply)), fixed.Bps, fixed.New(lendingOf(s).BonusOf(l))))
	}
	return !repayable.Less(c.MulDivCeil(b.Debt, fixed.New(graceMarginBps), fixed.Bps))
}

// LiquidationDelay returns the reason why an unhealthy account cannot be liquidated now, and until when at
// the latest, in ledger time, ms. The reason is empty if nothing delays its liquidation.
func (s *State) LiquidationDelay(id AccountID) (why DelayReason, until uint64) {
	p := s.ProtectionOf(id)
	return p.Reason, p.Until
}

// Protection explains why an unhealthy account cannot be liquidated now.
type Protection struct {
	Reason DelayReason // empty if nothing delays its liquidation
	Until  uint64      // ledger time, ms, at which the delay ends at the latest

	// These two are set unless the reason is an outage.
	Funds []HeldFund
	HF    *fixed.Int // WAD, with the funds applied; nil if no debt would be left
}

// ProtectionOf returns what delays the liquidation of an account.
func (s *State) ProtectionOf(id AccountID) (p Protection) {
	v, queued := s.synced(id), &lending.QueuedPayouts{}
	v.Suspense = s.Suspense
	a := v.Accounts.at(id)
	if p.Reason, p.Until = v.delayOfLoan(a, queued); p.Reason != "" && p.Reason != DelayOutage {
		legs, _ := lendingOf(v).Legs(a, lending.Generous)
		done := v.asIfDone(a, legs, v.incomingFor(id), queued)
		h, _ := lending.SumUp(done.legs) // delayOfLoan has weighed these legs.
		p.Funds, p.HF = done.funds, h.HF
	}
	return p
}

func healthy(legs []lending.Leg) bool {
	h, err := lending.SumUp(legs)
	return err == nil && h.Healthy()
}

// protect evaluates an account that is unhealthy or was so at the last evaluation. It applies the
// coins that would make it healthy, books its loss if that is due, and keeps the record of its delay.
func (x *execution) protect(id AccountID, queued *lending.QueuedPayouts) {
	s := x.s
	if s.Version < 3 {
		return
	}
	a := s.Accounts.at(id)
	legs, code := lendingOf(s).Legs(a, lending.Generous)
	if code == OK && !healthy(legs) {
		if s.asIfDone(a, legs, s.incomingFor(id), queued).healthy() {
			x.rescue(id, queued)
		} else if s.Has(CoverLimit) {
			x.refundQueuedBorrows(a, queued)
			x.pledgeUncovered(id)
		}
		lost, _ := x.assess(id, queued)
		x.emitWrittenOff(id, "", lost)
		a = s.Accounts.at(id)
		legs, _ = lendingOf(s).Legs(a, lending.Generous)
	}
	was := s.Delays.at(id)
	d := Delay{UsedMillis: s.usedMillis(was), PledgedAt: was.PledgedAt, EtherUntil: was.EtherUntil}
	if hidesEther(queued, s, id) {
		d.EtherUntil = s.Millis + countEtherMillis
	}
	if d.Reason, _ = s.delayOfLoan(a, queued); d.Reason != "" && s.liquidationPossible(id, legs) {
		d.Since = s.Millis
	}
	if d.Reason == DelayDeposit || d.Reason == lending.DelayPayout {
		d.PledgedAt = s.Millis
	}
	if d.Reason != "" && d.Reason != was.Reason {
		x.emit(Event{Name: EventDelayed, Account: id, Note: string(d.Reason)})
	}
	switch {
	case d == was:
	case d == Delay{}:
		s.Delays.delete(id)
	default:
		s.Delays.put(id, d)
	}
}

// liquidationPossible reports whether pauses, halts and prices allow a liquidation of these legs. While
// they do not, a delay keeps nobody waiting, and is not counted.
func (s *State) liquidationPossible(id AccountID, legs []lending.Leg) bool {
	defaulted := (*lendingHost)(s).Defaulted(id)
	return !s.Catching &&
		slices.ContainsFunc(legs, func(l lending.Leg) bool {
			return !l.Debt.IsZero() && lendingOf(s).Seizable(l.Pool) && !custodyOf(s).OnHaltedChain(l.Pool)
		}) &&
		slices.ContainsFunc(legs, func(l lending.Leg) bool {
			return !l.Collateral.IsZero() && (l.LT > 0 || defaulted) && lendingOf(s).Seizable(l.Pool)
		})
}

// checkProtection verifies the records of this file and of rescue.go.
func (s *State) checkProtection() error {
	if n := s.Delays.len() + s.Pledges.len() + s.Ceilings.len() + s.Reinstatable.len(); n > 0 && s.Version < 3 {
		return fmt.Errorf("%d records of protected loans under protocol version %d", n, s.Version)
	}
	for id, d := range s.Delays.All() {
		if d.Since > s.Millis || d.Since != 0 && d.Reason == "" {
			return fmt.Errorf("account %s: delay %+v at ledger time %d ms", id, d, s.Millis)
		}
	}
	return lendingOf(s).CheckRecoveries()
}
