package ledger_test

import (
	"strings"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// This file has the operations of the whole-ledger test on unsigned loans, and what must hold for them.

const (
	reachedUnsignedGranted  = "an unsigned loan was granted"
	reachedUnsignedRestored = "a restored loan returned its coins"
	reachedUnsignedRetry    = "a refunded return was repeated"
)

var unsignedGoals = []string{reachedUnsignedGranted, reachedUnsignedRestored, reachedUnsignedRetry}

// openUnsigned submits the terms of a simple loan without a signature.
func (w *wholeWorld) openUnsigned(wallet address.CAIP10, c address.Command) (wholeUser, Code) {
	c.Unsigned, c.AutoReturn, c.Salt = true, true, [16]byte(SeedOf("salt", int(w.next())))
	c.Cluster, c.Expires = w.s.ClusterName(), int64(w.s.Time()+30)
	c.Account = address.UnsignedLoanID(&c)
	return wholeUser{wallet, core.Hex16(c.Account)}, w.submitReceipt(w.s.Grammar().Render(&c))
}

func (w *wholeWorld) submitReceipt(text string) Code {
	w.note("   somebody submits %s", strings.ReplaceAll(text, "\n", ", "))
	return w.execute("unsigned loan", Marshal(Command{Intent: &Intent{Text: text}})).Code
}

// fundUnsignedLate sends collateral after a loan has expired or was pruned, and submits its receipt
// again. Often the return address then cancels the return, which must be repeated.
func (w *wholeWorld) fundUnsignedLate() {
	owner, pool := w.user(), w.asset()
	collateralPool := pickMostly(w, w.assets, func(other string) bool { return other != pool })
	collateral := w.worth(collateralPool, 1_500)
	c := w.payout(owner, address.ActionOpenLoan, pool, w.payable(pool, w.worth(pool, 500)))
	c.Amount, c.OverpaymentTo = w.units(pool, w.worth(pool, 500)), c.To
	c.CollateralPool, c.Collateral, c.RefundTo = collateralPool, w.units(collateralPool, collateral), w.payee(owner, collateralPool)
	u, code := w.openUnsigned(owner.wallet, c)
	if code != OK {
		return
	}
	w.users = append(w.users, u)
	receipt := w.s.Receipt(u.id)
	to, _ := w.s.AddressOf(u.id, At(&w.s.Pools, collateralPool).Chain, PurposeSupply)
	w.progress(w.s.Params.LoanWindowSeconds*1000 + pickOne[uint64](w, 1, PruneMillis+15_000))
	if w.oneIn(3) {
		w.submitReceipt(receipt)
	}
	w.transfer(to, collateralPool, collateral)
	w.settle()
	w.submitReceipt(receipt)
	w.catchUp(w.s.Millis + 15_000)
	if id := At(&w.s.Loans, u.id).Return.Collateral.Outflow; id != 0 && w.ask(u, address.Command{Action: address.ActionCancelOutflow, Outflow: id}) == OK {
		w.progress(15_000)
		w.progress(core.DayMillis)
	}
	w.progress(15_000)
}

// checkUnsigned verifies that an unsigned loan keeps the terms that its ID commits to, that it is never
// granted after it was restored, and that its return is never given up.
func (w *wholeWorld) checkUnsigned(id AccountID, l Loan) {
	if r, err := w.s.Read(w.s.Receipt(id)); err != nil || core.Hex16(r.Account) != id {
		w.fail("an unsigned loan has other terms than its ID", "%s: %v", id, err)
	}
	restored := int64(At(&w.s.Accounts, id).Opened/1000) > l.Unsigned.Expires
	if restored && (l.Phase == LoanWaiting || l.Phase == LoanGranted) {
		w.fail("a restored loan can be granted", "%s: %+v", id, l)
	}
	for _, v := range w.s.Returns(id) {
		if v.State == ReturnFailed {
			w.fail("an unsigned loan has given up a return", "%s: %+v", id, v)
		}
	}
	switch leg := l.Return.Collateral; {
	case leg.Refunds > 0 && leg.Retry == 0:
		w.reached[reachedUnsignedRetry] = true
	case restored && leg.Outflow != 0:
		w.reached[reachedUnsignedRestored] = true
	case l.Phase == LoanGranted:
		w.reached[reachedUnsignedGranted] = true
	}
}
