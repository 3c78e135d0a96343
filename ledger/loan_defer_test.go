package ledger

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/internal/core"
)

func TestLoansWithDustTakeNoTurns(t *testing.T) {
	for version, ready := range map[uint64]int{2: 1, 3: 0} {
		c, _, _ := lent(t, underRules(version))
		id := c.openLoan(btcWallet(50), 1)
		c.send(id, "600")
		c.beat()
		if c.s.LoansReady.len() != ready {
			t.Errorf("rules %d: %d loans are looked at in every beat while the window is open", version, c.s.LoansReady.len())
		}
		c.later(25 * core.HourMillis)
		c.refreshFees()
		c.beat()
		if l := c.loan(id); l.Phase != LoanOver || c.s.LoansReady.len() != ready {
			t.Errorf("rules %d: after its window the loan is %s (%s), and %d are looked at", version, l.Phase, l.Code, c.s.LoansReady.len())
		}
		c.restart()
	}
}

func TestDeferredLoanResumes(t *testing.T) {
	base, _, _ := lent(t, underRules(NewestRules))
	id := base.openLoan(btcWallet(50), 1)
	base.deposit(id, "btc", PurposeSupply, "60000000")
	if base.s.LoansDeferred.len() != 1 {
		t.Fatal("a loan that lacks collateral is not deferred")
	}
	c := base.apart()
	c.deposit(id, "btc", PurposeSupply, "40000000")
	c.beat()
	if l := c.loan(id); l.Phase != LoanGranted {
		t.Errorf("with the rest of its collateral the loan is %s: %s", l.Phase, l.Code)
	}

	c = base.apart()
	c.later(c.loan(id).Until - c.s.Millis - 60_000)
	c.refreshFees()
	c.tick(60_000)
	if l := c.loan(id); l.Phase != LoanReturned {
		t.Errorf("at the end of its window the loan is %s: %s", l.Phase, l.Code)
	}
}
