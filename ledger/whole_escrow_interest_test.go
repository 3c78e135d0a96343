package ledger_test

import (
	"cmp"
	"math/big"
	"slices"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// This file checks the fixed rates of escrow loans in the whole-ledger test, in its own arithmetic.

const (
	reachedVotedRate = "an escrow loan accrues at a fixed rate that members chose"
	reachedConverted = "an open escrow loan is converted to a fixed rate"
)

// escrowInterest is the test's model of a loan at a fixed rate.
type escrowInterest struct {
	bps       uint64
	since     uint64   // Bitcoin's height at the grant or the conversion
	base      *big.Rat // the loan with its interest up to that height; nil while its rate is variable
	converted bool
	unpaid    bool // its interest begins when its payout is paid
}

// fixedRatesBegan reports whether the log entry that began under a protocol version has introduced fixed rates.
func (w *wholeWorld) fixedRatesBegan(version uint64) bool {
	return version < FixedRates.Since() && w.s.Has(FixedRates)
}

// fixedRate returns the rate that a loan has, or else the one that it would get now.
func (w *wholeWorld) fixedRate(l *escrowLife) uint64 {
	p := At(&w.s.Pools, l.request.Pool).Param
	return min(cmp.Or(l.interest.bps, l.params.EscrowFixedRateBps, p.Base+p.S1, 1), l.params.EscrowRateBps)
}

// withInterest returns what a granted loan would owe if nothing had been repaid.
func (w *wholeWorld) withInterest(l *escrowLife) *big.Rat {
	if l.interest.base == nil {
		return exact(Must(fixed.MulDivCeil(l.amount(), At(&w.s.Pools, l.request.Pool).BorrowIndex, l.index)))
	}
	if l.interest.unpaid {
		return l.interest.base
	}
	blocks := At(&w.s.Tips, Bitcoin).Height - l.interest.since
	return new(big.Rat).Add(l.interest.base, scaled(exact(l.amount()), l.interest.bps*blocks, 52_560*10_000))
}

// checkFixedGrant starts a loan's interest. It verifies that the loan keeps its pool at or below the optimal
// utilization, unless later events of the same log entry concern that pool.
func (w *wholeWorld) checkFixedGrant(l *escrowLife, later []Event) {
	if !w.s.Has(FixedRates) {
		return
	}
	l.interest = escrowInterest{bps: w.fixedRate(l), since: At(&w.s.Tips, Bitcoin).Height, base: exact(l.amount()), unpaid: w.s.Has(core.UnpaidEscrows)}
	if slices.ContainsFunc(later, func(e Event) bool { return e.Asset == l.request.Pool && e.Account != l.id }) {
		return
	}
	m, _ := w.s.Market(l.request.Pool)
	most := scaled(exact(AddCapped(m.Borrowed, m.Pool.Cash)), m.Pool.Param.Opt, 10_000)
	if exact(LessOrZero(m.Borrowed, fixed.New(roundingUnits))).Cmp(most) > 0 {
		w.fail("an escrow loan exceeds the optimal utilization", "%s are lent, and %s are left", m.Borrowed, m.Pool.Cash)
	}
}

// followEscrowPayout starts the interest of a loan whose payout is paid.
func (w *wholeWorld) followEscrowPayout(e Event) {
	for _, l := range w.escrows.loans {
		if l.interest.unpaid && e.Name == "outflow-state" && e.Note == Paid.String() && e.Outflow == w.record(l).Outflow {
			l.interest.unpaid, l.interest.since = false, At(&w.s.Tips, Bitcoin).Height
		}
	}
}

// checkConversion verifies that the change to fixed rates writes off exactly what an open loan owes above its
// ceiling. It returns the events without that write-off, which is the only one that may leave the loan open.
func (w *wholeWorld) checkConversion(l *escrowLife, before *State, events []Event) []Event {
	if !l.was.Lent() {
		return events
	}
	pool, tip := l.request.Pool, At(&w.s.Tips, Bitcoin).Height
	l.interest = escrowInterest{bps: w.fixedRate(l), since: tip, base: w.withInterest(l), converted: true}
	w.reached[reachedConverted] = true

	then := before.View()
	then.Millis = w.s.Millis
	collectable := l.ceiling(min(tip, l.exit()))
	if l.claim != nil {
		collectable = minus(collectable, exact(l.claim.repaid))
	}
	excess := minus(exact(LendingOf(then).OwedIn(l.id, pool)), collectable)
	i := slices.IndexFunc(events, func(e Event) bool { return e.Name == EventWrittenOff && e.Account == l.id && e.Asset == pool })
	switch {
	case i >= 0 && nearly(exact(Num(events[i].Amount)), excess):
		return slices.Delete(slices.Clone(events), i, i+1)
	case excess.Cmp(big.NewRat(roundingUnits, 1)) > 0:
		w.fail("the debt above a ceiling is not written off", "%.6s owes %s too much", l.id, excess.FloatString(0))
	}
	return events
}

// checkFixedDebts verifies that no active loan owes more than simple interest or than its ceiling, and that a loan
// without repayments owes exactly that interest.
func (w *wholeWorld) checkFixedDebts() {
	for _, l := range w.escrows.loans {
		if l.interest.base == nil || l.debited || l.was.Phase != EscrowActive {
			continue
		}
		owed, want := exact(LendingOf(w.s).OwedIn(l.id, l.request.Pool)), w.withInterest(l)
		if ceiling := l.ceiling(At(&w.s.Tips, Bitcoin).Height); ceiling.Cmp(want) < 0 {
			want = ceiling
		}
		whole := !l.interest.converted && At(&w.s.Accounts, l.id).Position(l.request.Pool).Debt == l.amount()
		if (whole || owed.Cmp(want) > 0) && !nearly(owed, want) {
			w.fail("an escrow loan is not charged its fixed rate", "%.6s owes %s at %d bps, want %s", l.id, owed.FloatString(0), l.interest.bps, want.FloatString(0))
		}
		if whole && l.params.EscrowFixedRateBps != 0 && !nearly(owed, l.interest.base) {
			w.reached[reachedVotedRate] = true
		}
	}
}
