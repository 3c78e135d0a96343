package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

func TestLoansWithDustTakeNoTurns(t *testing.T) {
	for version, ready := range map[uint64]int{2: 1, 3: 0} {
		c, _, _ := Lent(t, UnderRules(version))
		id := openLoan(c, BTCWallet(50), 1)
		sendBTC(c, id, "600")
		beat(c)
		if c.State.LoansReady.Len() != ready {
			t.Errorf("rules %d: %d loans are looked at in every beat while the window is open", version, c.State.LoansReady.Len())
		}
		c.Later(25 * core.HourMillis)
		c.RefreshFees()
		beat(c)
		if l := c.Loan(id); l.Phase != LoanOver || c.State.LoansReady.Len() != ready {
			t.Errorf("rules %d: after its window the loan is %s (%s), and %d are looked at", version, l.Phase, l.Code, c.State.LoansReady.Len())
		}
		c.Restart()
	}
}

func TestDeferredLoanResumes(t *testing.T) {
	base, _, _ := Lent(t, UnderRules(NewestRules))
	id := openLoan(base, BTCWallet(50), 1)
	base.Deposit(id, "btc", PurposeSupply, "60000000")
	if base.State.LoansDeferred.Len() != 1 {
		t.Fatal("a loan that lacks collateral is not deferred")
	}
	c := base.Apart()
	c.Deposit(id, "btc", PurposeSupply, "40000000")
	beat(c)
	if l := c.Loan(id); l.Phase != LoanGranted {
		t.Errorf("with the rest of its collateral the loan is %s: %s", l.Phase, l.Code)
	}

	c = base.Apart()
	c.Later(c.Loan(id).Until - c.State.Millis - 60_000)
	c.RefreshFees()
	c.Tick(60_000)
	if l := c.Loan(id); l.Phase != LoanReturned {
		t.Errorf("at the end of its window the loan is %s: %s", l.Phase, l.Code)
	}
}
