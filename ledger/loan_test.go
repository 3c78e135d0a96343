package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// A loan received 0.6 of its 1 BTC. A stranger sends 600 sat to the same address.
func TestDustDoesNotBlockReturnOfLoanCollateral(t *testing.T) {
	for _, dust := range []string{"", "600"} {
		c, _, _ := Lent(t, UnderRules(NewestRules))
		id := openLoan(c, BTCWallet(50), 1)
		c.Deposit(id, "btc", PurposeSupply, "60000000")
		if dust != "" {
			c.Deposit(id, "btc", PurposeSupply, dust)
		}
		c.Later(c.Loan(id).Until - c.State.Millis - 60_000)
		for range 70 { // over an hour with fresh fees and prices
			c.RefreshFees()
			c.Tick(60_000)
		}
		if l := c.Loan(id); l.Phase != LoanReturned {
			t.Errorf("dust %q: an hour after its window the loan is %s (%s) and holds %s", dust, l.Phase, l.Code, LendingOf(c.State).SuppliedIn(id, "btc"))
		}
	}
}

// A stranger sends a little of the borrowed asset to a loan before its collateral is final.
func TestGiftDoesNotBlockSimpleLoan(t *testing.T) {
	c, _, _ := Lent(t, UnderRules(NewestRules))
	id := openLoan(c, BTCWallet(50), 1)
	c.Deposit(id, "usdt.eth", PurposeSupply, "20000000")
	c.Deposit(id, "btc", PurposeSupply, "100000000")
	c.RefreshFees()
	beat(c)
	if l := c.Loan(id); l.Phase != LoanGranted {
		t.Errorf("with all of its collateral the loan is %s: %s", l.Phase, l.Code)
	}
}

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
	beat(c)
	if l := c.Loan(id); l.Phase != LoanReturned {
		t.Errorf("at the end of its window the loan is %s: %s", l.Phase, l.Code)
	}
}
