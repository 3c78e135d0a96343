package ledger

import "testing"

// A loan received 0.6 of its 1 BTC. A stranger sends 600 sat to the same address.
func TestDustDoesNotBlockReturnOfLoanCollateral(t *testing.T) {
	for _, dust := range []string{"", "600"} {
		c, _, _ := lent(t, underRules(NewestRules))
		id := c.openLoan(btcWallet(50), 1)
		c.deposit(id, "btc", PurposeSupply, "60000000")
		if dust != "" {
			c.deposit(id, "btc", PurposeSupply, dust)
		}
		c.later(c.loan(id).Until - c.s.Millis - 60_000)
		for range 70 { // over an hour with fresh fees and prices
			c.refreshFees()
			c.tick(60_000)
		}
		if l := c.loan(id); l.Phase != LoanReturned {
			t.Errorf("dust %q: an hour after its window the loan is %s (%s) and holds %s", dust, l.Phase, l.Code, lendingOf(c.s).SuppliedIn(id, "btc"))
		}
	}
}

// A stranger sends a little of the borrowed asset to a loan before its collateral is final.
func TestGiftDoesNotBlockSimpleLoan(t *testing.T) {
	c, _, _ := lent(t, underRules(NewestRules))
	id := c.openLoan(btcWallet(50), 1)
	c.deposit(id, "usdt.eth", PurposeSupply, "20000000")
	c.deposit(id, "btc", PurposeSupply, "100000000")
	c.refreshFees()
	c.beat()
	if l := c.loan(id); l.Phase != LoanGranted {
		t.Errorf("with all of its collateral the loan is %s: %s", l.Phase, l.Code)
	}
}
