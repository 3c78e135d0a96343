package ledger

import (
	"fmt"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// liquidateDust has the empty account of a simple loan ask for 1,000 wei of a borrower's
// collateral, for which it would repay nothing.
func liquidateDust(t *testing.T, version uint64) (c *cluster, loan AccountID, code Code) {
	t.Helper()
	e := newEthers(t, underRules(version))
	c, borrower, w := e.cluster, btcWallet(2), btcWallet(50)
	c.deposit(c.open(ethWallet(1)), "usdt.eth", PurposeSupply, "100000000000")
	id := c.open(borrower)
	c.deposit(id, "btc", PurposeSupply, "200000") // 100 USD
	at := e.at(id, PurposeSupply)
	e.give(at, "10000000000000000")
	e.counts(at)
	c.settle()
	c.refresh()
	c.accepts(borrower, c.payout(address.ActionWithdraw, "eth", c.lessFees(id, "9999999999999000").String(), payeeETH, "1000000000000000"))
	c.accepts(borrower, c.borrowUSDT("74000000"))
	c.settle()
	loan = c.openLoan(w, 1)
	for range 7 { // BTC falls by 12 %, and the price is confirmed.
		c.prices("4400000000000", "250000000000", "100000000")
	}
	cmd := c.liquidate(borrower, "1", "", "0")
	cmd.CollateralPool, cmd.MaxFee = "eth", c.s.Grammar().Amount("eth", "0")
	return c, loan, c.ask(w, cmd, func(a *address.Command) {
		a.Account, a.Nonce = address.LoanID(c.s.Genesis.ClusterName(), w.id, 1), c.s.Accounts.at(loan).Nonce
	})
}

func TestPruningLoanThatHoldsDust(t *testing.T) {
	base, loan, code := liquidateDust(t, 2)
	dust := lendingOf(base.s).SupplyShares(loan, "eth")
	if code != OK || dust.IsZero() {
		t.Fatalf("the liquidation under rules 2: %s, gained %s wei", code, dust)
	}
	settled := func(t *testing.T, c *cluster) {
		t.Helper()
		c.beat()
		c.restart()
		if c.loan(loan).Phase != LoanReturned || lendingOf(c.s).SupplyShares(loan, "eth") != dust {
			t.Errorf("the loan is %s and holds %s wei", c.loan(loan).Phase, lendingOf(c.s).SupplyShares(loan, "eth"))
		}
	}
	t.Run("pruned under rules 2", func(t *testing.T) {
		c := base.apart()
		c.t = t
		c.later(73 * core.HourMillis)
		if c.s.LoansReady.has(loan) || !c.failsUnderRules3() {
			t.Fatal("rules 2 indexed the loan")
		}
		c.restart()
		c.voteRules(3)
		settled(t, c)
	})
	t.Run("pruned under rules 3", func(t *testing.T) {
		c := base.apart()
		c.t = t
		c.voteRules(3)
		c.later(73 * core.HourMillis)
		settled(t, c)
	})
}

func TestEmptyLoansKeepNobodyOut(t *testing.T) {
	c, _, _ := lent(t, underRules(NewestRules))
	c.broken = true // Check would walk all of them after every command.
	flooder, other := btcWallet(50), btcWallet(51)
	oldest := c.openLoan(flooder, 1)
	c.tick(1000)
	model := c.openLoan(flooder, 2)
	for i := 0; c.s.IdleLoans.len() < maxIdle; i++ { // The others are copies, for speed.
		a := c.s.Accounts.at(model)
		a.ID = fmt.Sprintf("%032x", i)
		c.s.Loans.put(a.ID, c.loan(model))
		c.s.Accounts.put(a.ID, a)
		c.s.IdleLoans.put(idleKey(c.loan(model).Until, a.ID), a.ID)
	}
	c.s.Accounts.rw.Fold()
	open := func(s *State) Code { return s.Apply(Command{Intent: other.sign(c.loanText(other, 1))}) }
	if code := open(c.s); code != Limit {
		t.Errorf("while the text that opened the oldest loan may be valid: %s", code)
	}

	c.later(c.s.Params.ExpirySeconds * 1000)
	c.refreshFees()
	c.refresh()
	c.accepts(flooder, address.Command{Action: address.ActionCancel}, func(a *address.Command) { // Activity does not protect it.
		a.Account, a.Nonce = must(core.HexBytes16(oldest)), c.s.Accounts.at(oldest).Nonce
	})
	older := c.s.View()
	older.Version = 2
	if code := open(older); code != Limit {
		t.Errorf("under rules 2: %s", code)
	}
	if code := open(c.s); code != OK || c.s.Accounts.has(oldest) || c.s.IdleLoans.len() != maxIdle {
		t.Errorf("%s; the oldest loan is kept: %v; %d empty loans", code, c.s.Accounts.has(oldest), c.s.IdleLoans.len())
	}
}

func TestFundedLoansKeepNobodyOut(t *testing.T) {
	c, _, _ := lent(t, underRules(NewestRules))
	for i := range MaxOpenLoans {
		c.s.LoansReady.put(fmt.Sprintf("%032x", i), 1)
	}
	if code := c.s.Apply(Command{Intent: btcWallet(50).sign(c.loanText(btcWallet(50), 1))}); code != OK {
		t.Errorf("with %d loans that hold coins: %s", MaxOpenLoans, code)
	}
}

func TestFreeAccountsListFewPayees(t *testing.T) {
	for version, want := range map[uint64]Code{2: OK, 3: NotAllowed} {
		c, w := running(t, underRules(version)), ethWallet(31)
		id := c.open(w)
		add := func(i int) Code { return c.payees(w, address.ActionAddPayoutAddress, ethWallet(100+i).id) }
		for i := range payouts.MaxIdlePayees {
			if code := add(i); code != OK {
				t.Fatalf("rules %d: payee %d: %s", version, i, code)
			}
		}
		if code := add(payouts.MaxIdlePayees); code != want {
			t.Errorf("rules %d: one more: %s, want %s", version, code, want)
		}
		c.send(id, "100000")
		if code := add(payouts.MaxIdlePayees); code != OK {
			t.Errorf("rules %d: one more after a deposit: %s", version, code)
		}
	}
}

// Requests that open nothing are not counted by the API's limit on openings.
func TestFreeRequestsDoNotKeepAccountTableFull(t *testing.T) {
	c, _, _ := lent(t, underRules(NewestRules))
	c.broken = true // Check would walk all of them after every command.
	flooder := ethWallet(50)
	model := c.open(flooder)
	c.later(24 * core.HourMillis)
	c.accepts(flooder, address.Command{Action: address.ActionCancel})
	for i := 0; c.s.Idle.len() < maxIdle; i++ { // The others are copies, for speed.
		a := c.s.Accounts.at(model)
		a.ID = fmt.Sprintf("%032x", i)
		c.s.Accounts.put(a.ID, a)
		c.s.Idle.put(idleKey(a.Active, a.ID), a.ID)
	}
	c.s.Accounts.rw.Fold()
	c.tick(1000)
	active := c.s.Accounts.at(model).Active
	c.accepts(flooder, address.Command{Action: address.ActionCancel})
	if c.s.Accounts.at(model).Active != active {
		t.Error("a free request moved an empty account behind those that were opened later")
	}
	if code := c.ask(ethWallet(51), address.Command{Action: address.ActionOpenAccount}); code != OK {
		t.Errorf("every empty account is a day old, and a newcomer gets %s", code)
	}
}

// The collateral of the oldest loan has been counted, and waits for its sweep.
func TestLoanWithCountedDepositIsNotEvicted(t *testing.T) {
	c, _, _ := lent(t, underRules(NewestRules))
	c.broken = true // Check would walk all of them after every command.
	victim, flooder, g := ethWallet(49), btcWallet(50), c.s.Grammar()
	text := c.loanText(victim, 1, func(a *address.Command) {
		a.Collateral, a.CollateralPool, a.RefundTo = g.Amount("usdt.eth", "30000000000"), "usdt.eth", payee(payeeETH)
		a.Amount, a.Pool, a.MaxFee = g.Amount("btc", "20000000"), "btc", g.Amount("btc", "20000")
		a.To = must(address.SplitCAIP10(btcCAIP2 + ":" + payeeBTC(7)))
	})
	if code := c.run(Command{Intent: victim.sign(text)}); code != OK {
		t.Fatal(code)
	}
	id := loanOf(c, victim, 1)
	c.later(c.s.Params.ExpirySeconds * 1000)
	c.refreshFees()
	c.all(KindInflow, c.inflowTo(id, "usdt.eth", PurposeSupply, "30000000000"))
	model := c.openLoan(flooder, 1)
	for i := 0; c.s.IdleLoans.len() < maxIdle; i++ { // The others are copies, for speed.
		a := c.s.Accounts.at(model)
		a.ID = fmt.Sprintf("%032x", i)
		c.s.Loans.put(a.ID, c.loan(model))
		c.s.Accounts.put(a.ID, a)
		c.s.IdleLoans.put(idleKey(c.loan(model).Until, a.ID), a.ID)
	}
	c.s.Accounts.rw.Fold()
	c.run(Command{Intent: flooder.sign(c.loanText(flooder, 2))})
	for range 3 {
		c.settle()
	}
	if a := c.s.Accounts.at(id); !c.s.Loans.has(id) {
		t.Errorf("the loan is gone; %s USDT lie in an account with %d wallets", lendingOf(c.s).SuppliedIn(id, "usdt.eth"), len(a.Wallets))
	}
}
