package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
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
