package ledger

import (
	"fmt"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// From protocol version 3 on, a simple loan can ask for an automatic return: whenever the loan
// has been granted and its account owes nothing, what the account holds of the collateral's
// asset and of the borrowed asset is paid out without a further request.
//
// There is one trigger. A command that writes to such an account schedules an attempt
// (scheduleReturns), so it does not matter how the debt ended, and late deposits, settled
// payouts and changes to the payout list need no handling of their own.

// AutoReturn is the progress of an automatic return. The zero value means that the loan did
// not ask for one.
type AutoReturn struct {
	Collateral  ReturnLeg `cbor:"1,keyasint"`
	Overpayment ReturnLeg `cbor:"2,keyasint,omitzero"`  // zero if it stays in the account
	Repaid      bool      `cbor:"3,keyasint,omitempty"` // the return is active, and the account owes nothing

	// Bitcoin is the only chain whose deposits are credited before they are final. The first
	// height ignores deposits after the repayment, so that dust cannot postpone the return.
	RepaymentHeight uint64 `cbor:"4,keyasint,omitempty"` // of the newest deposit that may have paid debt
	DepositHeight   uint64 `cbor:"5,keyasint,omitempty"` // of the newest deposit

	Due   uint64 `cbor:"6,keyasint,omitempty"` // ledger time of the next attempt, ms; 0 if none is scheduled
	Since uint64 `cbor:"7,keyasint,omitempty"` // ledger time of the last write to the account, ms
}

// ReturnLeg is the return of one asset. It has one payout at a time, and makes no further one
// after a payout that was refunded, unless the loan is unsigned.
type ReturnLeg struct {
	To      string `cbor:"1,keyasint"`           // CAIP-10
	Outflow uint64 `cbor:"2,keyasint,omitempty"` // its newest payout
	Code    Code   `cbor:"3,keyasint,omitempty"` // result of the last attempt; empty if the account has changed since

	Refunds uint64 `cbor:"4,keyasint,omitempty"` // consecutive refunded payouts of an unsigned loan
	Retry   uint64 `cbor:"5,keyasint,omitempty"` // ledger time from which the newest payout is repeated, ms; 0 if it was not refunded
}

const (
	// returnBackoff divides the time that a return has waited to give the delay until its next
	// attempt. A return is thus late by an eighth of its wait, and by an hour at most.
	returnBackoff = 8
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
	return l.Phase == LoanGranted && l.AutoReturns() || l.Phase != LoanWaiting && l.IsUnsigned()
}

// returnTerms is a leg together with the loan's terms for it.
type returnTerms struct {
	*ReturnLeg
	pool   string
	maxFee fixed.Int
	after  uint64 // the payout that must have been paid before the next one; 0 if none
}

// returnLegs returns the legs that the loan has, which point into l.
func (l *Loan) returnLegs() []returnTerms {
	r := &l.Return
	legs := []returnTerms{{&r.Collateral, l.CollateralPool, l.RefundFee, r.Collateral.Outflow}}
	if r.Overpayment.To != "" {
		// If the loan's own payout is refunded, it looks like an overpayment and must not be sent again.
		legs = append(legs, returnTerms{&r.Overpayment, l.Pool, l.MaxFee, max(r.Overpayment.Outflow, l.Outflow)})
	}
	return legs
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

// noteReturnDeposit records the height of a credited deposit that a reorganization can undo.
func (s *State) noteReturnDeposit(in Inflow) {
	l := s.Loans.at(in.Account)
	if !l.AutoReturns() || in.Chain != s.EarlyCreditChain() {
		return
	}
	// The owner of an unsigned loan may be unable to claim a suspended balance, so dust must not hold it back.
	if !l.IsUnsigned() || !in.Amount.Less(must(fixed.MulDivFloor(s.Suspense.at(in.Account+"/"+in.Asset).Amount, fixed.New(loanRefundBps), fixed.Bps))) {
		l.Return.DepositHeight = max(l.Return.DepositHeight, in.Height)
	}
	if !l.Return.Repaid { // as of before this log entry
		l.Return.RepaymentHeight = max(l.Return.RepaymentHeight, in.Height)
	}
	s.Loans.put(in.Account, l)
}

func (s *State) bitcoinPending(height uint64) bool {
	return height != 0 && lendingOf(s).Pending(Unfinal{Chain: s.EarlyCreditChain(), Height: height})
}

// scheduleReturns runs after every log entry and task. For each account written since before, it
// schedules an attempt for the next accrual if the loan is repaid, and cancels it otherwise.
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
	if !repaid && !l.Return.Repaid {
		return
	}
	if !l.Return.Repaid && l.Phase == LoanGranted {
		x.emit(Event{Name: "loan-repaid", Account: id, Asset: l.Pool})
	}
	l.Return.Repaid, l.Return.Since = repaid, s.Millis
	l.Return.Collateral.Code, l.Return.Overpayment.Code = "", ""
	due := uint64(0)
	if repaid {
		due = s.Millis + 1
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
		s.putReturn(id, l, s.Millis+1+min((s.Millis-l.Return.Since)/returnBackoff, loanDeferMillis))
		x.containedTask("simple loan", func(x *execution) { x.attemptReturn(id) })
	}
}

// attemptReturn pays what each leg can pay now, and cancels the retry unless a leg is blocked.
func (x *execution) attemptReturn(id AccountID) {
	s := x.s
	lendingOf(s).Sync()
	l, due := s.Loans.at(id), uint64(0)
	for _, leg := range l.returnLegs() {
		last := s.lastPayout(l, leg)
		if last == Paid {
			leg.Refunds = 0
		}
		retries := last == Refunded && l.IsUnsigned()
		switch {
		case last != Paid && !retries:
			leg.Code = OK // It has failed permanently, or its settlement schedules the next attempt.
		case retries && leg.delaysRetry(s.Millis):
			leg.Code = retryPending
		case s.bitcoinPending(l.Return.RepaymentHeight):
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
		p := payouts.Payment{Kind: kind, Account: id, Pool: leg.pool, To: must(address.SplitCAIP10(leg.To))}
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
		case s.bitcoinPending(l.Return.DepositHeight) && (!l.IsUnsigned() || s.Pools.at(leg.pool).Chain == s.EarlyCreditChain()):
			code = notFinal
		default:
			p.Amount, code = held, OK
		}
		if code == OK {
			p.Max, p.MaxFee = p.Amount == held, leg.maxFee.Min(halfOf(p.Amount))
			code = x.try(func(x *execution) Code {
				o, code := x.payouts().PayOut(p)
				if code == OK {
					leg.Outflow, leg.Retry = o.ID, 0
					x.emit(Event{Name: "loan-returned", Account: id, Asset: leg.pool, Outflow: o.ID})
				}
				return code
			})
		}
		// The signed collateral is larger than its fee limit, so a fee spike never makes it dust.
		dust := p.Max && (code == BelowMin || code == FeeTooHigh && !leg.maxFee.Less(held))
		if l.IsUnsigned() && p.Max && code == FeeTooHigh { // Its owner may be unable to withdraw collateral once fees have fallen.
			dust = held.Less(s.Pools.at(leg.pool).Param.MinSupply) || dust && leg.pool != l.CollateralPool
		}
		switch {
		case code == notFinal:
			result = code
		case !dust:
			return code
		}
	}
	return result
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

// ReturnState is the progress of the automatic return of one asset.
type ReturnState string

// The states of a return.
const (
	ReturnPending    ReturnState = "PENDING"    // the loan is not repaid yet
	ReturnConfirming ReturnState = "CONFIRMING" // a Bitcoin deposit is not final yet
	ReturnWaiting    ReturnState = "WAITING"    // an attempt is scheduled
	ReturnSending    ReturnState = "SENDING"    // a payout is under way
	ReturnComplete   ReturnState = "COMPLETE"   // nothing is left that is worth its fee
	ReturnFailed     ReturnState = "FAILED"     // a payout was refunded, so the owner has to withdraw
)

// ReturnView is the automatic return of one asset.
type ReturnView struct {
	Pool    string
	To      string // CAIP-10
	MaxFee  fixed.Int
	State   ReturnState
	Waits   Code   // why the last attempt paid nothing, in ReturnWaiting
	Outflow uint64 // the newest payout; 0 if none
	Retry   uint64 // in ReturnWaiting, the ledger time from which a refunded payout is repeated, ms; 0 if none
}

// Returns describes the automatic return of a loan: first the collateral, then the overpayment
// if the loan names an address for it. It is empty for other accounts.
func (s *State) Returns(id AccountID) []ReturnView {
	l := s.Loans.at(id)
	if !l.AutoReturns() {
		return nil
	}
	var views []ReturnView
	for _, leg := range l.returnLegs() {
		v := ReturnView{Pool: leg.pool, To: leg.To, MaxFee: leg.maxFee, Outflow: leg.Outflow}
		last := s.lastPayout(l, leg)
		supplied, suspended := s.heldForReturn(id, leg.pool)
		empty, open := supplied.IsZero() && suspended.IsZero(), last != Paid && last != Refunded
		switch {
		case last == Refunded && !l.IsUnsigned():
			if v.State = ReturnFailed; empty {
				v.State = ReturnComplete
			}
		case open && leg.Outflow != 0:
			v.State = ReturnSending
		case !l.Return.Repaid:
			v.State = ReturnPending
		case empty || leg.Code == OK && !open:
			v.State = ReturnComplete
		case leg.Code == retryPending || s.Millis < leg.Retry:
			v.State, v.Retry = ReturnWaiting, leg.Retry
		case leg.Code == notFinal || s.bitcoinPending(l.Return.RepaymentHeight):
			v.State = ReturnConfirming
		default:
			if v.State = ReturnWaiting; leg.Code != OK {
				v.Waits = leg.Code
			}
		}
		views = append(views, v)
	}
	return views
}

// checkReturn verifies that only a repaid loan has a scheduled attempt, and that it is indexed.
func (s *State) checkReturn(id AccountID, l Loan) error {
	r := l.Return
	switch {
	case r != (AutoReturn{}) && (s.Version < 3 || !l.AutoReturns()),
		l.IsUnsigned() && !l.AutoReturns(),
		r.Repaid && !l.returning(),
		r.Due != 0 && (!r.Repaid || s.LoanReturns.at(idleKey(r.Due, id)) != id):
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
