package ledger

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// From protocol version 6 on, a small debt does not hold up an automatic return. Such a remainder is at most 1% of the
// loan, or the interest and the fee that are left of a loan that was never paid. The return first settles it from the
// collateral (internal/lending/remainder.go).
//
// The bound is kept in debt shares, so that the interest of a long pause cannot take a remainder beyond it. For a loan
// that was never paid, it is what the refund has left. A bound by the Max fee would be too low after a long wait at a
// high rate, and would let a borrower who signs a huge Max fee pass half of a real loan on to liquidators.

// remainderBps is the part of a loan up to which its debt is a remainder.
const remainderBps = 100

func (l Loan) onePercent() fixed.Int {
	return must(fixed.MulDivFloor(l.Amount, fixed.New(remainderBps), fixed.Bps))
}

func (h *payoutsHost) NoteUnpaidLoan(o Outflow, left fixed.Int) {
	if l := h.Loans.at(o.Account); l.Outflow == o.ID && l.returning() && (*State)(h).Has(core.Remainders) {
		l.Return.Remainder = left
		h.Loans.put(o.Account, l)
	}
}

// inheritRemainder is NoteUnpaidLoan for a payout that an older version has refunded, and whose fee is not recorded.
func (s *State) inheritRemainder(id AccountID, l *Loan) {
	most := addCapped(l.onePercent(), l.MaxFee.Min(l.onePercent()))
	if o := s.Outflows.rw.Row(l.Outflow); o != nil {
		most = addCapped(most, o.Fee)
	}
	if l.Phase == LoanGranted && s.payoutState(*l, l.Outflow) == Refunded && !most.Less(lendingOf(s).Owed(id, l.Pool)) {
		l.Return.Remainder = l.Return.Remainder.Max(s.Accounts.at(id).Position(l.Pool).Debt)
	}
}

// noteRemainder reports whether all that an indebted loan owes is a remainder, and records it in l. It is settled only
// once, or the account of one large loan could sell any amount of collateral.
func (s *State) noteRemainder(id AccountID, l *Loan) bool {
	a := s.Accounts.at(id)
	otherDebt := slices.ContainsFunc(a.Positions, func(at Position) bool { return at.Pool != l.Pool && !at.Debt.IsZero() })
	if l.Phase != LoanGranted || l.Return.Settled || a.Outflows > 0 || otherDebt {
		return false
	}
	shares := a.Position(l.Pool).Debt
	if !l.onePercent().Less(lendingOf(s).Owed(id, l.Pool)) && s.Has(core.Remainders) {
		l.Return.Remainder = l.Return.Remainder.Max(shares)
	}
	return !l.Return.Remainder.Less(shares)
}

// settleRemainder ends the debt of a loan that owes only a remainder, or records why it cannot yet.
func (x *execution) settleRemainder(id AccountID, l Loan) {
	s := x.s
	if !s.noteRemainder(id, &l) { // An earlier attempt of this task may have changed the account.
		return
	}
	l.Return.Collateral.Code = x.try(func(x *execution) Code {
		switch {
		case s.awaitsRepayment(id, l.Pool) || s.mayOweMoreThanRemainder(id, l):
			return NotArrived
		case s.mayLoseBalance(id) || lendingOf(s).HoldsRecoverable(id):
			return Halted
		}
		if !lendingOf(s).SupplyShares(id, l.Pool).IsZero() { // Its own supply repays at par.
			if code := x.try(func(x *execution) Code { return x.repayOwnDebt(id, l.Pool, fixed.Int{}, true) }); l.Pool == l.CollateralPool {
				return code
			}
		}
		if !s.Accounts.at(id).Indebted() {
			return OK
		}
		return x.lending().SettleRemainder(id, l.Pool, l.CollateralPool)
	})
	l.Return.Settled = !s.Accounts.at(id).Indebted()
	s.Loans.put(id, l)
}

// mayOweMoreThanRemainder reports whether a reorganization could take a loan's debt beyond a remainder. A stranger's gift
// cannot, because the debt was a remainder before it.
func (s *State) mayOweMoreThanRemainder(id AccountID, l Loan) bool {
	reversed, owes := lendingOf(s).WithoutUnfinal(id)
	return owes && slices.ContainsFunc(reversed.Positions, func(at Position) bool {
		return l.Return.Remainder.Less(at.Debt) || at.Pool != l.Pool && !at.Debt.IsZero()
	})
}

// awaitsRepayment reports whether attested deposits cover a debt. Half of it is enough, because the debt grows while they
// wait. A deposit that cannot be swept counts only for MaxDelayMillis, or a gift would hold up the return forever.
func (s *State) awaitsRepayment(id AccountID, pool string) bool {
	var covered fixed.Int
	for _, in := range s.incomingFor(id) {
		if in.Asset == pool && (s.Millis-in.Millis < MaxDelayMillis || s.sweepable(in)) {
			covered = addCapped(covered, in.Amount)
		}
	}
	return !covered.IsZero() && !covered.Less(halfOf(lendingOf(s).Owed(id, pool)))
}

// sweepable reports whether a deposit is being swept, or is sound and worth a sweep together with those beside it.
func (s *State) sweepable(in Inflow) bool {
	least, _ := s.SweepLeast(in.Address, in.Asset) // Without a fee rate it is zero.
	return in.State == InflowSweeping || !in.Doubtful && !payoutsOf(s).Sum(s.Waiting.at(in.Address+"/"+in.Asset)).Less(least)
}

// RemainderOf reports whether a loan owes only a remainder, and why the last attempt to settle it has failed. The code
// is NOT_ARRIVED while a repayment is on its way, and empty before the first attempt.
func (s *State) RemainderOf(id AccountID) (waits Code, owed bool) {
	r := s.Loans.at(id).Return
	if r.Collateral.Code != OK {
		waits = r.Collateral.Code
	}
	return waits, !r.Repaid && r.Due != 0
}
