package ledger

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
)

func TestQuotedRepaymentDoesNotBlockTheNextLoan(t *testing.T) {
	c, w, _ := lent(t)
	id, borrow := accountOf(c, w), c.payout(address.ActionBorrow, "btc", "500000", payeeBTC(1), "10000")
	c.accepts(w, borrow)
	c.settle()
	c.deposit(id, "btc", PurposeRepay, c.s.QuoteRepayment(id, "btc", nil).Send.String())
	c.refreshFees()
	excess := c.s.lending().SuppliedIn(id, "btc")
	if excess.IsZero() {
		t.Fatal("setup: the quote left no excess")
	}
	c.accepts(w, borrow)
	if owed, left := c.s.lending().OwedIn(id, "btc"), c.s.lending().SuppliedIn(id, "btc"); !left.IsZero() || !owed.Less(n("500000")) {
		t.Errorf("with an excess of %s sat, the account owes %s and supplies %s", excess, owed, left)
	}
}

func TestGiftDoesNotBlockALoan(t *testing.T) {
	for gift, want := range map[string]struct{ owed, supplied string }{
		"1000000":    {"999000000", "0"},
		"5000000000": {"0", "4000000000"},
	} {
		c, _, w := lent(t)
		id := accountOf(c, w)
		most := c.s.MaxBorrow(id, usdtPool)
		c.s.lending().Supply(id, usdtPool, n(gift))
		if now := c.s.MaxBorrow(id, usdtPool); now != most {
			t.Errorf("a gift of %s changes the largest loan from %s to %s", gift, most, now)
		}
		loan := c.s.NextOutflow
		c.accepts(w, c.borrowUSDT("1000000000"))
		if owed, left := c.s.lending().OwedIn(id, usdtPool), c.s.lending().SuppliedIn(id, usdtPool); owed != n(want.owed) || left != n(want.supplied) {
			t.Errorf("with a gift of %s, the account owes %s and supplies %s", gift, owed, left)
		}
		c.accepts(w, address.Command{Action: address.ActionCancelOutflow, Outflow: loan})
		if owed, left := c.s.lending().OwedIn(id, usdtPool), c.s.lending().SuppliedIn(id, usdtPool); !owed.IsZero() || left != n(gift) {
			t.Errorf("after canceling the loan, the account owes %s and supplies %s of a gift of %s", owed, left, gift)
		}
	}
}

// Otherwise a borrow would be a withdrawal that ignores a vote to stop withdrawals.
func TestOwnSupplyDoesNotBackABorrowOfIt(t *testing.T) {
	c, lender, _ := lent(t)
	if code := c.ask(lender, c.borrowUSDT("1000000000")); code != SameAsset {
		t.Errorf("without other collateral: %s", code)
	}
	c.deposit(accountOf(c, lender), "btc", PurposeSupply, "100000")
	if code := c.ask(lender, c.borrowUSDT("1000000000")); code != HealthFactor {
		t.Errorf("with $50 of other collateral: %s", code)
	}
}
