package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

func TestQuotedRepaymentDoesNotBlockTheNextLoan(t *testing.T) {
	c, w, _ := Lent(t)
	id, borrow := AccountOf(c, w), c.Payout(address.ActionBorrow, "btc", "500000", PayeeBTC(1), "10000")
	c.Accepts(w, borrow)
	c.Settle()
	c.Deposit(id, "btc", PurposeRepay, c.State.QuoteRepayment(id, "btc", nil).Send.String())
	c.RefreshFees()
	excess := LendingOf(c.State).SuppliedIn(id, "btc")
	if excess.IsZero() {
		t.Fatal("setup: the quote left no excess")
	}
	c.Accepts(w, borrow)
	if owed, left := LendingOf(c.State).OwedIn(id, "btc"), LendingOf(c.State).SuppliedIn(id, "btc"); !left.IsZero() || !owed.Less(Num("500000")) {
		t.Errorf("with an excess of %s sat, the account owes %s and supplies %s", excess, owed, left)
	}
}

func TestGiftDoesNotBlockALoan(t *testing.T) {
	for gift, want := range map[string]struct{ owed, supplied string }{
		"1000000":    {"999000000", "0"},
		"5000000000": {"0", "4000000000"},
	} {
		c, _, w := Lent(t)
		id := AccountOf(c, w)
		most := c.State.MaxBorrow(id, USDTPool)
		LendingOf(c.State).Supply(id, USDTPool, Num(gift))
		if now := c.State.MaxBorrow(id, USDTPool); now != most {
			t.Errorf("a gift of %s changes the largest loan from %s to %s", gift, most, now)
		}
		loan := c.State.NextOutflow
		c.Accepts(w, c.BorrowUSDT("1000000000"))
		if owed, left := LendingOf(c.State).OwedIn(id, USDTPool), LendingOf(c.State).SuppliedIn(id, USDTPool); owed != Num(want.owed) || left != Num(want.supplied) {
			t.Errorf("with a gift of %s, the account owes %s and supplies %s", gift, owed, left)
		}
		c.Accepts(w, address.Command{Action: address.ActionCancelOutflow, Outflow: loan})
		if owed, left := LendingOf(c.State).OwedIn(id, USDTPool), LendingOf(c.State).SuppliedIn(id, USDTPool); !owed.IsZero() || left != Num(gift) {
			t.Errorf("after canceling the loan, the account owes %s and supplies %s of a gift of %s", owed, left, gift)
		}
	}
}

// Otherwise a borrow would be a withdrawal that ignores a vote to stop withdrawals.
func TestOwnSupplyDoesNotBackABorrowOfIt(t *testing.T) {
	c, lender, _ := Lent(t)
	if code := c.Ask(lender, c.BorrowUSDT("1000000000")); code != SameAsset {
		t.Errorf("without other collateral: %s", code)
	}
	c.Deposit(AccountOf(c, lender), "btc", PurposeSupply, "100000")
	if code := c.Ask(lender, c.BorrowUSDT("1000000000")); code != HealthFactor {
		t.Errorf("with $50 of other collateral: %s", code)
	}
}

// A lender with a little other collateral takes out supply in slices that each leave no debt.
func TestBorrowIsNoWayAroundStoppedWithdrawals(t *testing.T) {
	m := NewMarket(t)
	u := m.User(USDTPool, 30_000)
	m.Send(u, "eth", 1)
	m.Run(40 * MarketMinute)
	p := At(&m.State.Pools, USDTPool)
	p.WithdrawOff = true
	LendingOf(m.State).Pools.Put(USDTPool, p)
	if code := m.Request(u, m.Payout(address.ActionWithdraw, USDTPool, 2_500)); code != Halted {
		t.Fatalf("setup: a withdrawal is %s", code)
	}
	had, paid := m.Has(u, USDTPool), 0
	var loans []uint64
	for range 11 {
		if m.Request(u, m.Payout(address.ActionBorrow, USDTPool, 2_500)) == OK {
			loans = append(loans, m.State.NextOutflow-1)
		}
	}
	m.Run(MarketHour)
	for _, id := range loans {
		if m.StateOf(id) == Paid {
			paid += 2_500
		}
	}
	if now := m.Has(u, USDTPool); now < had-1 {
		t.Errorf("withdrawals are stopped, but 1 ETH of collateral took out %d USDT: the supply fell from %.0f to %.0f, and the debt is %s",
			paid, had, now, LendingOf(m.State).OwedIn(u.ID, USDTPool))
	}
}

// The borrow uses up the account's supply. Canceling it must give that supply back.
func TestCanceledBorrowRestoresTheSupplyThatItUsed(t *testing.T) {
	m := NewMarket(t)
	u, _ := m.User(USDTPool, 10_000), m.User(USDTPool, 189_999)
	m.Send(u, "eth", 10)
	m.Run(40 * MarketMinute)
	had := m.Has(u, USDTPool)
	m.Take(m.Funded("eth", 1), address.ActionBorrow, USDTPool, 100)
	p := At(&m.State.Pools, USDTPool) // Interest and fees take a full pool beyond its cap.
	p.Param.SupplyCap = Num("199990000000")
	LendingOf(m.State).Pools.Put(USDTPool, p)
	id := m.Take(u, address.ActionBorrow, USDTPool, 10_000)
	m.Ok(m.Request(u, address.Command{Action: address.ActionCancelOutflow, Outflow: id}))
	if now := m.Has(u, USDTPool); now < had-1 {
		t.Errorf("the supply was %.0f USDT and is %.0f; %.0f are in suspense", had, now, m.Coins(USDTPool, At(&m.State.Suspense, u.ID+"/"+USDTPool).Amount))
	}
}

func TestNettedBorrowThatTheClusterFailsToPayCostsNoInterest(t *testing.T) {
	c, _, w := Lent(t)
	id := AccountOf(c, w)
	LendingOf(c.State).Supply(id, USDTPool, Num("1000000"))
	loan := c.State.NextOutflow
	c.Accepts(w, c.BorrowUSDT("1000000000"))
	CustodyOf(c.State).SetHalt(USDTPool, "vote: test")
	waitForDelay(c, c.State.Params.QueueSeconds)
	if left := LendingOf(c.State).SuppliedIn(id, USDTPool); c.StateOf(loan) != Refunded || At(&c.State.Accounts, id).Indebted() || left.Less(Num("999999")) {
		t.Errorf("the loan is %s, and the account has %+v", c.StateOf(loan), At(&c.State.Accounts, id).Positions)
	}
}
