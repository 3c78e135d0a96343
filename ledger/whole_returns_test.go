package ledger_test

import (
	"fmt"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// This file is what the whole-ledger test does with automatic returns, and demands of them.

// openReturningLoan opens a loan with an automatic return, usually funds it, and often repays it.
func (w *wholeWorld) openReturningLoan() {
	owner, pool := w.user(), w.asset()
	collateralPool := pickMostly(w, w.assets, func(other string) bool { return other != pool })
	collateral := w.worth(collateralPool, pickOne[uint64](w, 800, 1_500))
	c := w.payout(owner, address.ActionBorrow, pool, w.payable(pool, w.worth(pool, 500)))
	c.AutoReturn, c.OverpaymentTo = true, pickOne(w, c.To, w.payee(owner, pool), address.CAIP10{})
	u, code := w.openLoanAs(owner.wallet, c, collateralPool, collateral, w.payee(owner, collateralPool))
	if code != OK {
		return
	}
	w.users = append(w.users, u)
	if w.oneIn(6) {
		return
	}
	w.supply(u.id, collateralPool, collateral)
	w.settle()
	w.progress(15_000)
	if !w.oneIn(3) {
		w.repayLoan(u.id, pickOne[uint64](w, 20, 300))
	}
}

// repayLoan sends what a loan owes, and so many dollars more.
func (w *wholeWorld) repayLoan(id AccountID, extraUSD uint64) {
	pool := At(&w.s.Loans, id).Pool
	owed, _ := w.s.FullRepay(id, pool, 0)
	if to, ok := w.s.AddressOf(id, At(&w.s.Pools, pool).Chain, PurposeRepay); ok {
		w.transfer(to, pool, Must(fixed.Add(owed, w.worth(pool, extraUSD))))
	}
}

// checkReturns verifies that the trigger has missed no change of a loan's account.
func (w *wholeWorld) checkReturns() {
	for id, l := range w.s.Loans.All() {
		if !l.AutoReturns() || l.Phase != LoanGranted {
			continue
		}
		if l.Return.Repaid == At(&w.s.Accounts, id).Indebted() {
			w.fail("a loan is wrong about being repaid", "%s: %+v, %+v", id, l.Return, At(&w.s.Accounts, id).Positions)
		}
		for _, v := range w.s.Returns(id) {
			waits := v.State == ReturnWaiting || v.State == ReturnConfirming
			if waits && l.Return.Due == 0 && At(&w.s.Accounts, id).Outflows == 0 {
				w.fail("a return waits for nothing", "%s: %+v, %+v", id, l.Return, v)
			}
		}
	}
}

// checkReturnPayout verifies a payout that an automatic return has just made.
func (w *wholeWorld) checkReturnPayout(e Event) {
	l := At(&w.s.Loans, e.Account)
	if At(&w.s.Accounts, e.Account).Indebted() || w.s.BitcoinPending(l.Return.RepaymentHeight) {
		w.fail("a return precedes a final repayment", "%+v: %+v", e, l)
	}
	to := l.RefundTo
	if e.Asset != l.CollateralPool {
		to = l.Return.Overpayment.To
	}
	if o, kept := w.s.Outflows.Get(e.Outflow); kept && o.To != Must(address.SplitCAIP10(to)).Address {
		w.fail("a return goes to an address that was not signed", "%+v: %+v", o, l)
	}
}

// returnHonestLoan repays a loan with an automatic return, and waits for its collateral.
func (w *wholeWorld) returnHonestLoan(id AccountID) {
	w.repayLoan(id, 300)
	w.within("return", func() string {
		for _, v := range w.s.Returns(id) {
			if v.State != ReturnComplete || At(&w.s.Outflows, v.Outflow).State != Paid {
				return fmt.Sprintf("%+v of loan %.6s", v, id)
			}
		}
		return ""
	})
}
