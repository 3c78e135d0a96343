package ledger_test

import (
	"math"
	"slices"
	"strings"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// This file checks six laws of custodians in every run:
//
//  1. A debt is free of interest only while it is no more than a coin that was paid out and is not attested as spent.
//  2. A new placement keeps the pool within the share. No coin stays kept beyond its term, or while the pool needs it.
//  3. Nobody defaults before they have had the whole return time of their request without a halt.
//  4. A missed deadline is a default, unless bitcoin is on its way.
//  5. After an accrual, every unhealthy custodian is in Dips.
//  6. A custodian earns no more than the rate of their request, for the blocks in which the coin was kept.

const (
	reachedCustodianFee    = "a treasury pays a custodian"
	reachedReturnedCoin    = "a custodian returns a coin"
	reachedHaltedDeadline  = "a deadline arrives during a halt"
	reachedReimbursement   = "a defaulted custodian is liquidated"
	reachedUnhealthyKeeper = "an account with a kept coin is unhealthy"
)

func recallCovered(why RecallReason) string { return "a coin is recalled: " + string(why) }

var custodianGoals = []string{
	reachedCustodianFee, reachedReturnedCoin, reachedHaltedDeadline, reachedReimbursement, reachedUnhealthyKeeper,
	recallCovered(RecallSpent), recallCovered(RecallUtilization), recallCovered(RecallTerm), recallCovered(RecallSettlement),
}

// custodianLife is the model of an account's latest placement.
type custodianLife struct {
	id     AccountID
	terms  CustodianTerms
	amount fixed.Int // that was requested
	index  fixed.Int // the pool's borrow index at the request

	kept, spent bool
	mostFree    fixed.Int // the largest debt that may be free of interest
	keptSince   uint64    // Bitcoin height
	paidBlocks  uint64

	earliestDefault uint64 // ledger time, ms; 0 until the recall
}

func (w *wholeWorld) lifeOf(id AccountID) *custodianLife {
	i := slices.IndexFunc(w.custodians, func(l *custodianLife) bool { return l.id == id })
	if i < 0 {
		i, w.custodians = len(w.custodians), append(w.custodians, &custodianLife{id: id})
	}
	return w.custodians[i]
}

// watchCustodians is called before a log entry, and the function that it returns afterwards.
func (w *wholeWorld) watchCustodians() func(Result) {
	if w.s.Params.CustodianShareBps == 0 && w.s.Placements.Len() == 0 {
		return func(Result) {
			if w.s.Placements.Len() > 0 {
				w.fail("a cluster without a share has a custodian", "%v", Keys(&w.s.Placements))
			}
		}
	}
	before := w.s.View()
	return func(r Result) {
		before.Millis = w.s.Millis
		for _, e := range r.Events {
			switch {
			case e.Name == EventPlacement:
				w.followPlacement(before, e, r)
			case e.Name == EventCustodianFee:
				w.checkCustodianFee(before, e)
			case e.Name == EventLiquidated && At(&before.Placements, e.Account).Phase == PlacementDefaulted:
				w.reached[reachedReimbursement] = true
			}
		}
		if before.LastTick != w.s.LastTick {
			for id, p := range w.s.Placements.All() {
				w.checkReviewed(before, id, p)
			}
		}
	}
}

func (w *wholeWorld) followPlacement(before *State, e Event, r Result) {
	l := w.lifeOf(e.Account)
	switch phase, why, _ := strings.Cut(e.Note, " "); PlacementPhase(phase) {
	case PlacementSending:
		*l = custodianLife{id: l.id, terms: before.CustodianTerms(), amount: Num(r.Request.Amount.Units), index: At(&w.s.Pools, Bitcoin).BorrowIndex}
		if utilizedAbove(w.s, before.Params.CustodianShareBps) {
			w.fail("a placement exceeds the share", "%+v", At(&w.s.Pools, Bitcoin))
		}
	case PlacementKept:
		if o := At(&w.s.Outflows, At(&before.Placements, l.id).Outflow); o.State != Paid || o.Account != l.id {
			w.fail("a coin is kept before it is paid out", "%+v", o)
		}
		l.kept, l.keptSince = true, At(&w.s.Tips, Bitcoin).Height
		l.mostFree = AddCapped(Must(fixed.MulDivCeil(l.amount, At(&w.s.Pools, Bitcoin).BorrowIndex, l.index)), fixed.New(100_000+roundingUnits))
	case PlacementDue:
		l.kept, l.earliestDefault = false, w.s.Millis+l.terms.ReturnSeconds*1000
		w.reached[recallCovered(RecallReason(why))] = true
	case PlacementDefaulted:
		if l.earliestDefault == 0 || w.s.Millis < l.earliestDefault || bitcoinStopped(before) && bitcoinStopped(w.s) || w.s.Catching {
			w.fail("a custodian defaults too early", "%.6s at %d ms: %+v", l.id, w.s.Millis, l)
		}
	case PlacementEnded:
		l.kept = false
		if r.Request == nil && At(&before.Placements, l.id).Outpoint != "" && At(&before.Pools, Bitcoin).Credited.Less(At(&w.s.Pools, Bitcoin).Credited) {
			w.reached[reachedReturnedCoin] = true
		}
	}
}

func bitcoinStopped(s *State) bool {
	return s.OutflowsHalt != "" || s.HaltOf(Bitcoin) != "" || At(&s.Pools, Bitcoin).Paused
}

// utilizedAbove reports whether the Bitcoin pool's utilization exceeds a ratio by more than rounding.
func utilizedAbove(s *State, bps uint64) bool {
	m, _ := s.Market(Bitcoin)
	most := scaled(exact(AddCapped(m.Borrowed, m.Pool.Cash)), bps, core.BpsScale)
	return exact(LessOrZero(m.Borrowed, fixed.New(roundingUnits))).Cmp(most) > 0
}

// checkReviewed verifies a placement after an accrual. The same log entry can carry out votes and refunds after the
// accrual, so a condition counts only if it holds before and after the entry.
func (w *wholeWorld) checkReviewed(before *State, id AccountID, p Placement) {
	l, was := w.lifeOf(id), At(&before.Placements, id)
	throughout := func(holds func(*State) bool) bool { return holds(before) && holds(w.s) }
	needed := func(s *State) bool {
		return utilizedAbove(s, min(s.Params.CustodianShareBps*3/2, At(&s.Pools, Bitcoin).Param.Opt))
	}
	unhealthy := func(s *State) bool {
		h, code := s.Health(id)
		return code == OK && !h.Healthy()
	}
	switch {
	case p.Phase != was.Phase:
	case p.Phase == PlacementKept && (throughout(needed) || At(&before.Tips, Bitcoin).Height >= l.keptSince+12_960):
		w.fail("a coin is not recalled", "%.6s: %+v", id, p)
	case p.Phase == PlacementDue && throughout(bitcoinStopped):
		w.reached[reachedHaltedDeadline] = w.reached[reachedHaltedDeadline] || l.earliestDefault <= w.s.Millis
		l.earliestDefault = w.s.Millis + l.terms.ReturnSeconds*1000
	case p.Phase == PlacementDue && p.Deadline <= w.s.Millis && !slices.ContainsFunc(before.Incoming(id), func(in Inflow) bool { return in.Asset == Bitcoin }):
		w.fail("a missed deadline is no default", "%.6s: %+v", id, p)
	}
	if (p.Phase == PlacementDefaulted || throughout(unhealthy)) && !Has(&w.s.Dips, id) {
		w.fail("an unhealthy custodian is not in Dips", "%.6s: %+v", id, p)
	}
	if p.Phase == PlacementKept && Has(&w.s.Dips, id) {
		w.reached[reachedUnhealthyKeeper] = true
	}
}

// checkCustodianFee is the sixth law.
func (w *wholeWorld) checkCustodianFee(before *State, e Event) {
	l := w.lifeOf(e.Account)
	blocks := min(At(&w.s.Tips, Bitcoin).Height-l.keptSince, 12_960)/144*144 - l.paidBlocks
	l.paidBlocks += blocks
	price := At(&before.Prices, Bitcoin).High.Max(At(&w.s.Prices, Bitcoin).High)
	usd := float64(unitsOf(LendingOf(before).OwedIn(l.id, Bitcoin))) / 1e8 * float64(unitsOf(price)) / 1e8
	most := usd * float64(l.terms.FeeBps) / core.BpsScale * float64(blocks) / 52_560 * math.Pow10(int(At(&w.s.Pools, e.Asset).Decimals))
	if fee := AddCapped(Num(e.Amount), Num(e.Note)); !l.kept || l.spent || blocks == 0 || float64(unitsOf(fee)) > most+1 {
		w.fail("a custodian earns too much", "%+v for %d blocks, want at most %.0f: %+v", e, blocks, most, l)
	}
	w.reached[reachedCustodianFee] = w.reached[reachedCustodianFee] || e.Amount != "0"
}

// checkCustodianRates is the first law. It compares the debt of each present or former custodian with that of a
// borrower, a month later.
func (w *wholeWorld) checkCustodianRates() {
	if len(w.custodians) == 0 {
		return
	}
	now, later := w.s.View(), w.s.View()
	later.Millis += 30 * core.DayMillis
	LendingOf(now).Sync()
	LendingOf(later).Sync()
	for _, l := range w.custodians {
		owed, then := LendingOf(now).Owed(l.id, Bitcoin), LendingOf(later).Owed(l.id, Bitcoin)
		want := Must(fixed.MulDivCeil(owed, At(&later.Pools, Bitcoin).BorrowIndex, At(&now.Pools, Bitcoin).BorrowIndex))
		if l.kept && !l.spent && !l.mostFree.Less(owed) {
			want = owed
		}
		if !nearly(exact(then), exact(want)) {
			w.fail("a custodian is charged the wrong rate", "%.6s owes %s, and %s in a month, want %s: %+v", l.id, owed, then, want, l)
		}
	}
}
