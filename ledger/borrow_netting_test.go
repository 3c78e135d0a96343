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
	excess := lendingOf(c.s).SuppliedIn(id, "btc")
	if excess.IsZero() {
		t.Fatal("setup: the quote left no excess")
	}
	c.accepts(w, borrow)
	if owed, left := lendingOf(c.s).OwedIn(id, "btc"), lendingOf(c.s).SuppliedIn(id, "btc"); !left.IsZero() || !owed.Less(n("500000")) {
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
		lendingOf(c.s).Supply(id, usdtPool, n(gift))
		if now := c.s.MaxBorrow(id, usdtPool); now != most {
			t.Errorf("a gift of %s changes the largest loan from %s to %s", gift, most, now)
		}
		loan := c.s.NextOutflow
		c.accepts(w, c.borrowUSDT("1000000000"))
		if owed, left := lendingOf(c.s).OwedIn(id, usdtPool), lendingOf(c.s).SuppliedIn(id, usdtPool); owed != n(want.owed) || left != n(want.supplied) {
			t.Errorf("with a gift of %s, the account owes %s and supplies %s", gift, owed, left)
		}
		c.accepts(w, address.Command{Action: address.ActionCancelOutflow, Outflow: loan})
		if owed, left := lendingOf(c.s).OwedIn(id, usdtPool), lendingOf(c.s).SuppliedIn(id, usdtPool); !owed.IsZero() || left != n(gift) {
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

// A lender with a little other collateral takes out supply in slices that each leave no debt.
func TestBorrowIsNoWayAroundStoppedWithdrawals(t *testing.T) {
	m := newMarket(t)
	u := m.user(usdtPool, 30_000)
	m.send(u, "eth", 1)
	m.run(40 * marketMinute)
	p := m.s.Pools.at(usdtPool)
	p.WithdrawOff = true
	m.s.Pools.put(usdtPool, p)
	if code := m.request(u, m.payout(address.ActionWithdraw, usdtPool, 2_500)); code != Halted {
		t.Fatalf("setup: a withdrawal is %s", code)
	}
	had, paid := m.has(u, usdtPool), 0
	var loans []uint64
	for range 11 {
		if m.request(u, m.payout(address.ActionBorrow, usdtPool, 2_500)) == OK {
			loans = append(loans, m.s.NextOutflow-1)
		}
	}
	m.run(marketHour)
	for _, id := range loans {
		if m.state(id) == Paid {
			paid += 2_500
		}
	}
	if now := m.has(u, usdtPool); now < had-1 {
		t.Errorf("withdrawals are stopped, but 1 ETH of collateral took out %d USDT: the supply fell from %.0f to %.0f, and the debt is %s",
			paid, had, now, lendingOf(m.s).OwedIn(u.id, usdtPool))
	}
}

// The borrow uses up the account's supply. Canceling it must give that supply back.
func TestCanceledBorrowRestoresTheSupplyThatItUsed(t *testing.T) {
	m := newMarket(t)
	u, _ := m.user(usdtPool, 10_000), m.user(usdtPool, 189_999)
	m.send(u, "eth", 10)
	m.run(40 * marketMinute)
	had := m.has(u, usdtPool)
	m.take(m.funded("eth", 1), address.ActionBorrow, usdtPool, 100)
	p := m.s.Pools.at(usdtPool) // Interest and fees take a full pool beyond its cap.
	p.Param.SupplyCap = n("199990000000")
	m.s.Pools.put(usdtPool, p)
	id := m.take(u, address.ActionBorrow, usdtPool, 10_000)
	m.ok(m.request(u, address.Command{Action: address.ActionCancelOutflow, Outflow: id}))
	if now := m.has(u, usdtPool); now < had-1 {
		t.Errorf("the supply was %.0f USDT and is %.0f; %.0f are in suspense", had, now, m.coins(usdtPool, m.s.Suspense.at(u.id+"/"+usdtPool).Amount))
	}
}

func TestNettedBorrowThatTheClusterFailsToPayCostsNoInterest(t *testing.T) {
	c, _, w := lent(t)
	id := accountOf(c, w)
	lendingOf(c.s).Supply(id, usdtPool, n("1000000"))
	loan := c.s.NextOutflow
	c.accepts(w, c.borrowUSDT("1000000000"))
	custodyOf(c.s).SetHalt(usdtPool, "vote: test")
	c.wait(c.s.Params.QueueSeconds)
	if left := lendingOf(c.s).SuppliedIn(id, usdtPool); c.state(loan) != Refunded || c.s.Accounts.at(id).Indebted() || left.Less(n("999999")) {
		t.Errorf("the loan is %s, and the account has %+v", c.state(loan), c.s.Accounts.at(id).Positions)
	}
}
