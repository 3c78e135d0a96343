package ledger

import (
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
)

// From rules version 3 on, an unhealthy account is not liquidated while Coffer holds coins of its
// own that would make it healthy, or while it has had no chance to send any (spec: lending §8.5).
//
// Coins that can be applied to the loan are applied as soon as it needs them (rescue.go), which
// ends the question. Only coins that cannot be applied yet delay a liquidation: deposits that wait
// for a sweep or for finality, and coins that are set aside in a pool that is paused or has no
// reliable price.

// DelayReason says why the liquidation of an unhealthy account has to wait.
type DelayReason string

// The values of DelayReason.
const (
	DelayDeposit DelayReason = "deposit" // coins that Coffer holds would make the account healthy
	DelayOutage  DelayReason = "outage"  // the grace period of an outage, a halt or a pool's pause
)

// EventDelayed is the name of the event that begins a delay. Its Note is the DelayReason.
const EventDelayed = "liquidation-delayed"

const (

	// defaultOutageGraceSeconds leaves a borrower about an hour to notice and to send bitcoin, and
	// the deposit six blocks to count.
	defaultOutageGraceSeconds = 7_200

	// countEtherMillis lets members attest the ether at an address after its sweep has become final.
	countEtherMillis = 120_000

	// graceShareBps is the part of an account's debt that a position must be worth for an outage of
	// its asset to count. Otherwise dust of an unreliable asset would earn a grace period.
	graceShareBps = 1_000
)

// Delay is the record of the delays that a loan has had.
type Delay struct {
	UsedMillis uint64      `cbor:"1,keyasint"` // of MaxDelayMillis, until Since
	Since      uint64      `cbor:"2,keyasint"` // ledger time, ms, from which the delay is not counted yet; 0: it costs nothing now
	Reason     DelayReason `cbor:"3,keyasint"` // at the last evaluation; empty: it was not delayed
	PledgedAt  uint64      `cbor:"4,keyasint"` // ledger time, ms: deposits attested by then have protected the loan
	EtherUntil uint64      `cbor:"5,keyasint"` // ledger time, ms, by which ether that was hidden (hidesEther) is counted
}

// usedMillis is how much of its MaxDelayMillis a loan has used. Evaluations are 15 seconds
// apart, so a gap beyond the life of a price is an outage, in which nobody could liquidate.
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
	return (s.Time()/accrualSeconds+1)*accrualSeconds + s.OutageGraceSeconds()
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
	for _, pool := range s.Pools.keys() {
		if s.resumed(pool) || s.unobserved(s.Pools.row(pool).Chain) {
			s.extendGrace(pool)
		}
		if p, stopped := s.Pools.at(pool), s.stopped(pool); p.WasStopped != stopped {
			p.WasStopped = stopped
			s.Pools.put(pool, p)
		}
	}
}

// resumed reports whether a pool's pause or halt has ended since the last tick.
func (s *State) resumed(pool string) bool { return s.Pools.row(pool).WasStopped && !s.stopped(pool) }

// stopped reports whether a pool is paused or halted. Its deposits are attested meanwhile, and
// protect loans, so its grace period begins only afterwards.
func (s *State) stopped(pool string) bool {
	return s.Pools.row(pool).Paused || s.OutflowsHalt != "" || s.HaltOf(pool) != ""
}

// unobserved reports whether members have lost sight of a chain, and so of its deposits. Fee
// rates show that, because members report them at fixed intervals, which blocks do not have.
func (s *State) unobserved(chain string) bool {
	r, ok := s.Rates.get(chain)
	return ok && s.Millis-r.Millis > max(s.Params.FeeMaxAgeMillis, s.Params.LiquidationAge*1000)
}

// graceEnd is the ledger time, in seconds, until which an account with these legs is in a grace
// period.
func (s *State) graceEnd(legs []leg, b backing) (until uint64) {
	var c fixed.Calc
	least := c.MulDivCeil(b.debt, fixed.New(graceShareBps), fixed.Bps)
	for i := range legs {
		l := &legs[i]
		end := s.Pools.row(l.Pool).LiqGraceUntil
		if s.resumed(l.Pool) {
			end = max(end, s.newGraceEnd())
		}
		if end > until && !c.Int(l.collValue(l.Supply)).Max(c.Int(l.debtValue(l.Debt))).Less(least) {
			until = end
		}
	}
	return until
}

// delayOfLoan says why an account cannot be liquidated although it is unhealthy, and until when at
// the latest, in ledger time, ms. Pools must be synced.
func (s *State) delayOfLoan(a Account, queued *queuedPayouts) (why DelayReason, until uint64) {
	used := s.usedMillis(s.Delays.at(a.ID))
	if s.Version < 3 || used >= MaxDelayMillis {
		return "", 0
	}
	legs, code := s.legs(a, generous)
	if code != OK || healthy(legs) {
		return "", 0
	}
	b, err := backingOf(legs)
	if err != nil || s.insolvent(a.ID, legs, b) {
		return "", 0 // A write-off is never postponed.
	}
	until = s.Millis + MaxDelayMillis - used
	if s.curable(a, legs, queued) {
		return DelayDeposit, until
	}
	if b.supply.Less(b.debt) {
		return "", 0 // Lenders would pay for a grace period.
	}
	if s.Millis < s.Delays.at(a.ID).EtherUntil || hidesEther(queued, s, a.ID) {
		return DelayOutage, until
	}
	if end := s.graceEnd(legs, b); s.Time() < end {
		return DelayOutage, min(until, end*1000)
	}
	return "", 0
}

// LiquidationDelay says why an unhealthy account cannot be liquidated now, and until when at the
// latest, in ledger time, ms. The reason is empty if nothing delays its liquidation.
func (s *State) LiquidationDelay(id AccountID) (why DelayReason, until uint64) {
	v := s.synced(id)
	v.Suspense = s.Suspense
	return v.delayOfLoan(v.Accounts.at(id), &queuedPayouts{})
}

func healthy(legs []leg) bool {
	h, err := sumUp(legs)
	return err == nil && h.Healthy()
}

// protect evaluates an account that is unhealthy or was so at the last evaluation. It applies the
// coins that would make it healthy, and keeps the record of its delay.
func (x *execution) protect(id AccountID, queued *queuedPayouts) {
	s := x.s
	if s.Version < 3 {
		return
	}
	a := s.Accounts.at(id)
	legs, code := s.legs(a, generous)
	if code == OK && !healthy(legs) && s.curable(a, legs, queued) {
		x.rescue(id, queued)
		a = s.Accounts.at(id)
		legs, _ = s.legs(a, generous)
	}
	was := s.Delays.at(id)
	d := Delay{UsedMillis: s.usedMillis(was), PledgedAt: was.PledgedAt, EtherUntil: was.EtherUntil}
	if hidesEther(queued, s, id) {
		d.EtherUntil = s.Millis + countEtherMillis
	}
	if d.Reason, _ = s.delayOfLoan(a, queued); d.Reason != "" && s.liquidationPossible(legs) {
		d.Since = s.Millis
	}
	if d.Reason == DelayDeposit {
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

// liquidationPossible reports whether pauses and prices allow a liquidation of these legs. While
// they do not, a delay keeps nobody waiting, and is not counted.
func (s *State) liquidationPossible(legs []leg) bool {
	return !s.Catching &&
		slices.ContainsFunc(legs, func(l leg) bool { return !l.Debt.IsZero() && s.seizable(l.Pool) }) &&
		slices.ContainsFunc(legs, func(l leg) bool { return !l.Collateral.IsZero() && l.LT > 0 && s.seizable(l.Pool) })
}

// checkProtection verifies the records of this file and of rescue.go.
func (s *State) checkProtection() error {
	if n := s.Delays.len() + s.Pledges.len() + s.Ceilings.len() + s.Reinstatable.len(); n > 0 && s.Version < 3 {
		return fmt.Errorf("%d records of protected loans under protocol version %d", n, s.Version)
	}
	for id, d := range s.Delays.all() {
		if d.Since > s.Millis || d.Since != 0 && d.Reason == "" {
			return fmt.Errorf("account %s: delay %+v at ledger time %d ms", id, d, s.Millis)
		}
	}
	return nil
}
