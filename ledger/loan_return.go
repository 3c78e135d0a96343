package ledger

import (
	"fmt"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// From protocol version 3 on, a simple loan can ask for an automatic return: whenever the loan
// has been granted and its account owes nothing, what the account holds of the collateral's
// asset and of the borrowed asset is paid out without a further request.
//
// There is one trigger. A command that writes to such an account schedules an attempt
// (scheduleReturns), so it does not matter how the debt ended, and late deposits, settled
// payouts and changes to the payout list need no handling of their own.
//
// From protocol version 6 on, the same return refunds every loan that was not granted, and it never gives up.
// A small debt does not hold it up (loan_remainder.go), and neither does pruning (loan_pruned.go).

// AutoReturn is the progress of an automatic return. The zero value means that the loan did
// not ask for one.
type AutoReturn struct {
	Collateral  ReturnLeg `cbor:"1,keyasint"`
	Overpayment ReturnLeg `cbor:"2,keyasint,omitzero"`  // zero if it stays in the account
	Repaid      bool      `cbor:"3,keyasint,omitempty"` // the return is active, and the account owes nothing

	// Before protocol version 6, a return waits until these Bitcoin heights are final. The first
	// one ignores deposits after the repayment, so that dust cannot postpone the return.
	RepaymentHeight uint64 `cbor:"4,keyasint,omitempty"` // of the newest deposit that may have paid debt
	DepositHeight   uint64 `cbor:"5,keyasint,omitempty"` // of the newest deposit

	Due   uint64 `cbor:"6,keyasint,omitempty"` // ledger time of the next attempt, ms; 0 if none is scheduled
	Since uint64 `cbor:"7,keyasint,omitempty"` // ledger time of the last write to the account, ms

	// From protocol version 6 on.
	Ungranted bool      `cbor:"8,keyasint,omitempty"`  // it refunds a signed loan, whether or not that asked for a return
	Remainder fixed.Int `cbor:"9,keyasint,omitzero"`   // the most debt shares that are settled from the collateral
	Settled   bool      `cbor:"10,keyasint,omitempty"` // a remainder was settled, which happens only once
}

// ReturnLeg is the return of one asset. It has one payout at a time.
type ReturnLeg struct {
	To      string `cbor:"1,keyasint"`           // CAIP-10; empty if the loan did not ask for this return
	Outflow uint64 `cbor:"2,keyasint,omitempty"` // its newest payout
	Code    Code   `cbor:"3,keyasint,omitempty"` // result of the last attempt; empty if the account has changed since

	Refunds uint64 `cbor:"4,keyasint,omitempty"` // consecutive refunded payouts
	Retry   uint64 `cbor:"5,keyasint,omitempty"` // ledger time from which the newest payout is repeated, ms; 0 if it was not refunded

	Waiting uint64 `cbor:"6,keyasint,omitempty"` // ledger time from which its fee limit grows, ms; 0 while it has nothing to pay
}

const (
	// returnBackoff divides the time that a return has waited to give the delay until its next
	// attempt. A return is thus late by an eighth of its wait, and by an hour at most.
	returnBackoff = 8
	// smallReturnMillis is how long a return that waits only for lower fees is attempted every hour. Afterwards it is
	// attempted once a day, because many loans leave an overpayment that is never worth its fee.
	smallReturnMillis = 7 * core.DayMillis
	// maxFeeDoublings takes any fee limit to the largest amount.
	maxFeeDoublings = 128
	// notFinal is the result of an attempt that waits for a deposit to become final. grantLoan
	// uses the same code.
	notFinal = InsufficientBalance
)

// autoReturn returns the automatic return that an Open loan request asks for.
func (r Request) autoReturn() AutoReturn {
	var ret AutoReturn
	if !r.AutoReturn {
		return ret
	}
	ret.Collateral.To = r.RefundTo.String()
	// In a loan of the collateral's own asset, an overpayment is part of the same balance.
	if r.OverpaymentTo != (address.CAIP10{}) && r.Pool != r.CollateralPool {
		ret.Overpayment.To = r.OverpaymentTo.String()
	}
	return ret
}

// AutoReturns reports whether the loan asked for an automatic return.
func (l Loan) AutoReturns() bool { return l.Return.Collateral.To != "" }

// returning reports whether the automatic return is active, so that it pays whenever nothing is owed.
func (l Loan) returning() bool {
	return l.Phase == LoanGranted && l.AutoReturns() || l.Phase != LoanWaiting && l.IsUnsigned() || l.Return.Ungranted
}

// hasReturn reports whether the loan has an automatic return, active or not.
func (l Loan) hasReturn() bool { return l.AutoReturns() || l.Return.Ungranted }

// persists reports whether a loan's return works without its owner, who may be unable to sign.
func (s *State) persists(l Loan) bool { return l.IsUnsigned() || s.Has(core.PersistentReturns) }

// startRefund hands a signed loan that was not granted to the automatic return. The caller stores the loan.
func (s *State) startRefund(l *Loan) {
	l.Return.Ungranted = true
	l.Return.Collateral.Outflow, l.Part = l.Part, 0 // An older version may have sent a part.
}

// resumeReturn converts an account to protocol version 6. It resumes a return that an older version has given up.
func (x *execution) resumeReturn(id AccountID) {
	s := x.s
	l, ok := s.Loans.get(id)
	switch {
	case !ok || !s.valued(s.Accounts.at(id)):
	case l.returning():
		s.inheritRemainder(id, &l)
		s.Loans.put(id, l)
		x.scheduleReturn(id, l)
	case l.Phase == LoanReturned: // Its last payout is not recorded. Unless that is open, it may have failed or been canceled.
		s.startRefund(&l)
		l.Phase = LoanOver
		leg := &l.Return.Collateral
		leg.Retry = s.Millis + firstRetryMillis
		for _, o := range s.openPayouts(id) {
			if o.Asset == l.CollateralPool && o.To == must(address.SplitCAIP10(l.RefundTo)).Address {
				leg.Outflow, leg.Retry = o.ID, 0
			}
		}
		x.scheduleReturn(id, l)
	}
}

// returnTerms is a leg together with the loan's terms for it.
type returnTerms struct {
	*ReturnLeg
	pool   string
	to     string // CAIP-10
	maxFee fixed.Int
	after  uint64 // the payout that must have been paid before the next one; 0 if none
}

// returnLegs returns the legs that the loan has, which point into l.
func (l *Loan) returnLegs() []returnTerms {
	r := &l.Return
	legs := []returnTerms{{&r.Collateral, l.CollateralPool, l.RefundTo, l.RefundFee, r.Collateral.Outflow}}
	if r.Overpayment.To != "" {
		// A refund of the loan's own payout counts as a failure, because both usually go to one address.
		legs = append(legs, returnTerms{&r.Overpayment, l.Pool, r.Overpayment.To, l.MaxFee, max(r.Overpayment.Outflow, l.Outflow)})
	}
	return legs
}

// feeLimit returns the most that a leg's next payout may cost. It doubles with each day of waiting, if the
// loan's terms say so, and never exceeds half of the amount.
func (s *State) feeLimit(l Loan, leg returnTerms, amount fixed.Int) fixed.Int {
	limit := leg.maxFee
	if l.FeeGrows && leg.Waiting != 0 {
		for days := min((s.Millis-leg.Waiting)/core.DayMillis, maxFeeDoublings); days > 0; days-- {
			limit = addCapped(limit, limit)
		}
	}
	return limit.Min(halfOf(amount))
}

func (h *payoutsHost) RepeatReturn(o Outflow) {
	l := h.Loans.at(o.Account)
	for _, leg := range l.returnLegs() {
		if leg.Outflow == o.ID {
			leg.Outflow = 0 // The refund writes the account, which schedules the next attempt.
			h.Loans.put(o.Account, l)
		}
	}
}

// repaymentPending reports whether a reorganization could still bring back debt that a loan has repaid.
func (s *State) repaymentPending(id AccountID, l Loan) bool {
	if !s.Has(core.FinalPayouts) {
		return s.bitcoinPending(l.Return.RepaymentHeight)
	}
	_, owes := lendingOf(s).WithoutUnfinal(id)
	return owes
}

// scheduleReturns runs after every log entry and task. For each account written since before, it
// schedules an attempt for the next accrual if the loan is repaid but for a remainder, and cancels it otherwise.
func (x *execution) scheduleReturns(before *State) {
	s := x.s
	if s.Version < 3 {
		return
	}
	for w := s.Accounts.rw.Written; w != nil && w != before.Accounts.rw.Written; w = w.Before {
		// An account that was never credited has nothing to return, and may be pruned.
		if l := s.Loans.row(w.Id); l != nil && l.returning() && s.Accounts.at(w.Id).Credited {
			x.scheduleReturn(w.Id, *l)
		}
	}
}

func (x *execution) scheduleReturn(id AccountID, l Loan) {
	s := x.s
	repaid := !s.Accounts.at(id).Indebted()
	settles := !repaid && s.noteRemainder(id, &l)
	if !repaid && !settles && !l.Return.Repaid && l.Return.Due == 0 {
		return
	}
	if repaid && !l.Return.Repaid && l.Phase == LoanGranted {
		x.emit(Event{Name: "loan-repaid", Account: id, Asset: l.Pool})
	}
	l.Return.Repaid, l.Return.Since = repaid, s.Millis
	l.Return.Collateral.Code, l.Return.Overpayment.Code = "", ""
	due := uint64(0)
	if repaid || settles {
		due = s.Millis + 1
	}
	if !repaid {
		l.Return.Collateral.Waiting, l.Return.Overpayment.Waiting = 0, 0
	}
	s.putReturn(id, l, due)
}

// putReturn stores a loan with the time of its next attempt, or 0 for none.
func (s *State) putReturn(id AccountID, l Loan, due uint64) {
	if l.Return.Due != 0 {
		s.LoanReturns.delete(idleKey(l.Return.Due, id))
	}
	if l.Return.Due = due; due != 0 {
		s.LoanReturns.put(idleKey(due, id), id)
	}
	s.Loans.put(id, l)
}

// attemptReturns makes the attempts that are due, oldest first. They have a budget of their
// own, so they take no turn from loans that wait to be granted.
func (x *execution) attemptReturns() {
	s := x.s
	for range maxLoansLooked {
		_, id, ok := s.LoanReturns.first()
		l := s.Loans.at(id)
		if !ok || l.Return.Due > s.Millis {
			return
		}
		// The retry is scheduled first, so that an attempt that panics does not block the others.
		s.putReturn(id, l, s.Millis+1+s.retryDelay(l.Return))
		x.containedTask("simple loan", func(x *execution) { x.attemptReturn(id) })
	}
}

// retryDelay returns the time until the next attempt of a return that is blocked, in ms.
func (s *State) retryDelay(r AutoReturn) uint64 {
	waited := s.Millis - r.Since
	onlyFees := func(leg ReturnLeg) bool { return leg.Code == FeeTooHigh || leg.Code == OK || leg.Code == "" }
	if waited > smallReturnMillis && r.Repaid && onlyFees(r.Collateral) && onlyFees(r.Overpayment) && s.Has(core.PersistentReturns) {
		return core.DayMillis
	}
	return min(waited/returnBackoff, loanDeferMillis)
}

// attemptReturn pays what each leg can pay now, and cancels the retry unless a leg is blocked.
func (x *execution) attemptReturn(id AccountID) {
	s := x.s
	lendingOf(s).Sync()
	l, due := s.Loans.at(id), uint64(0)
	if !l.Return.Repaid {
		x.settleRemainder(id, l) // Success writes the account, which schedules the return. Otherwise the retry stands.
		return
	}
	for _, leg := range l.returnLegs() {
		last := s.lastPayout(l, leg)
		if last == Paid {
			leg.Refunds = 0
		}
		retries := last == Refunded && s.persists(l)
		switch {
		case last != Paid && !retries:
			leg.Code = OK // It has failed permanently, or its settlement schedules the next attempt.
		case retries && leg.delaysRetry(s.Millis), s.Millis < leg.Retry:
			leg.Code = retryPending
		case s.repaymentPending(id, l):
			leg.Code = notFinal
		default:
			leg.Code = x.returnLeg(id, l, leg)
		}
		if leg.Code != OK {
			due = l.Return.Due
		}
	}
	if l.Phase != LoanGranted {
		if l.Phase = LoanOver; due == 0 {
			l.Phase = LoanReturned
		}
	}
	s.putReturn(id, l, due)
}

const (
	// firstRetryMillis is the time for which the ledger refuses an address that has reverted a payout.
	firstRetryMillis = payouts.RefusedDestinationMillis
	// maxRetryDoublings keeps the delay from overflowing. It is reached after 179 years.
	maxRetryDoublings = 16
	// retryPending is the result of an attempt that comes before the leg's Retry.
	retryPending = Timelock
)

// delaysRetry reports whether a leg whose last payout was refunded must still wait. The first call after a
// refund sets the time. The delay doubles, because the borrower may pay a network fee for each failure.
func (leg *ReturnLeg) delaysRetry(nowMillis uint64) bool {
	if leg.Retry == 0 {
		leg.Retry = nowMillis + firstRetryMillis<<min(leg.Refunds, maxRetryDoublings)
		leg.Refunds++
	}
	return nowMillis < leg.Retry
}

// lastPayout returns the state of the payout that precedes a leg's next one, or Paid if there is none.
func (s *State) lastPayout(l Loan, leg returnTerms) OutflowState {
	if leg.after == 0 {
		return Paid
	}
	return s.payoutState(l, leg.after)
}

// returnLeg makes at most one payout, from the account's supply or its suspense balance. It
// returns OK if it made one, or if only dust is left. The larger balance goes first, because
// anybody can add a small one.
func (x *execution) returnLeg(id AccountID, l Loan, leg returnTerms) Code {
	s := x.s
	supplied, suspended := s.heldForReturn(id, leg.pool)
	kinds := []OutflowKind{OutflowWithdraw, OutflowRefund}
	if supplied.Less(suspended) {
		kinds = []OutflowKind{OutflowRefund, OutflowWithdraw}
	}
	result := OK
	for _, kind := range kinds {
		p := payouts.Payment{Kind: kind, Account: id, Pool: leg.pool, To: must(address.SplitCAIP10(leg.to))}
		held := supplied
		if kind == OutflowRefund {
			held = suspended
		}
		if held.IsZero() {
			continue
		}
		var code Code
		switch {
		case kind == OutflowWithdraw:
			p.Amount, code = s.returnableSupply(p, held)
		case !s.Has(core.FinalPayouts) && s.legacySuspensePending(l, leg.pool):
			code = notFinal
		default:
			p.Amount, code = held, OK
		}
		if code == OK {
			p.Max, p.MaxFee = p.Amount == held, s.feeLimit(l, leg, p.Amount)
			code = x.try(func(x *execution) Code {
				o, code := x.payouts().PayOut(p)
				if code == OK && x.s.AwaitsFinality(o) { // A reversal would refund it, and the next one would come a day later.
					return notFinal
				}
				if code == OK {
					leg.Outflow, leg.Retry = o.ID, 0
					x.emit(Event{Name: "loan-returned", Account: id, Asset: leg.pool, Outflow: o.ID})
				}
				return code
			})
		}
		switch {
		case code == notFinal:
			result = code
		case !p.Max || !s.isDust(l, leg, held, code):
			if l.FeeGrows && leg.Waiting == 0 && (code == OK || code == FeeTooHigh) { // A payout can wait for its fee in the queue too.
				leg.Waiting = s.Millis
			}
			return code
		}
	}
	if result == OK {
		leg.Waiting = 0
	}
	return result
}

// isDust reports whether a balance whose payout was rejected with a code is too small to wait for lower fees.
func (s *State) isDust(l Loan, leg returnTerms, held fixed.Int, code Code) bool {
	if !s.Has(core.PersistentReturns) {
		return s.legacyDust(l, leg, held, code)
	}
	return code == BelowMin || code == FeeTooHigh && held.Less(s.Pools.at(leg.pool).Param.MinSupply)
}

// heldForReturn returns an account's supplied and suspended amounts of an asset, in base units.
func (s *State) heldForReturn(id AccountID, pool string) (supplied, suspended fixed.Int) {
	supplied = must(fixed.MulDivFloor(lendingOf(s).SupplyShares(id, pool), s.Pools.at(pool).SupplyIndex, fixed.Ray))
	return supplied, s.Suspense.at(id + "/" + pool).Amount
}

// returnableSupply returns how much of the supplied amount can leave now, given finality, the pool's cash,
// its deficit limit and its hourly cap. Each payout costs the borrower a fee, so a part leaves only if it
// is at least half of the whole, or if the fee is at most loanRefundBps of it. Otherwise the code names
// the tightest limit.
func (s *State) returnableSupply(p payouts.Payment, supplied fixed.Int) (fixed.Int, Code) {
	a, pool := s.Accounts.at(p.Account), s.Pools.at(p.Pool)
	amount, why := supplied, OK
	limit := func(most fixed.Int, code Code) {
		if most.Less(amount) {
			amount, why = most, code
		}
	}
	shares := a.Position(p.Pool).Supply
	final := must(fixed.Sub(shares, lendingOf(s).Unfinal(a, p.Pool).Min(shares)))
	limit(must(fixed.MulDivFloor(final, pool.SupplyIndex, fixed.Ray)), notFinal)
	limit(pool.Cash, NoLiquidity)
	if left, limited := lendingOf(s).MayWithdraw(a, pool); limited {
		limit(left, DeficitLimit)
	}
	if hour, _ := s.Capacities(p.Pool); !hour.IsZero() {
		limit(hour, OutflowCap)
	}
	if why == OK {
		return amount, OK
	}
	fee, _, code := s.Quote(p.Pool, p.To.Address, amount)
	cheap := code == OK && !fixed.Product(amount, fixed.New(loanRefundBps)).Less(fixed.Product(fee, fixed.Bps))
	if amount.IsZero() || amount.Less(pool.Param.MinWithdraw) || !cheap && amount.Less(halfOf(supplied)) {
		return amount, why
	}
	return amount, OK
}

func halfOf(n fixed.Int) fixed.Int { return must(fixed.MulDivFloor(n, fixed.New(1), fixed.New(2))) }

// checkReturn verifies that only a loan that is repaid but for a remainder has a scheduled attempt, and that it is indexed.
func (s *State) checkReturn(id AccountID, l Loan) error {
	r := l.Return
	switch {
	case r != (AutoReturn{}) && (s.Version < 3 || !l.hasReturn()),
		r.Ungranted && l.Phase != LoanOver && l.Phase != LoanReturned,
		l.IsUnsigned() && !l.AutoReturns(),
		r.Repaid && !l.returning(),
		r.Due != 0 && (!r.Repaid && r.Remainder.IsZero() || s.LoanReturns.at(idleKey(r.Due, id)) != id):
		return fmt.Errorf("loan %s: %s, with automatic return %+v", id, l.Phase, r)
	}
	return nil
}

// checkReturnIndex verifies that LoanReturns names only scheduled attempts.
func (s *State) checkReturnIndex() error {
	for key, id := range s.LoanReturns.All() {
		if due := s.Loans.at(id).Return.Due; due == 0 || key != idleKey(due, id) {
			return fmt.Errorf("the return of loan %s is scheduled as %s, and due at %d", id, key, due)
		}
	}
	return nil
}
