package ledger_test

import (
	"fmt"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// liquidateDust has the empty account of a simple loan ask for 1,000 wei of a borrower's
// collateral, for which it would repay nothing.
func liquidateDust(t *testing.T, version uint64) (c *Cluster, loan AccountID, code Code) {
	t.Helper()
	e := NewEthers(t, UnderRules(version))
	c, borrower, w := e.Cluster, BTCWallet(2), BTCWallet(50)
	c.Deposit(c.Open(ETHWallet(1)), "usdt.eth", PurposeSupply, "100000000000")
	id := c.Open(borrower)
	c.Deposit(id, "btc", PurposeSupply, "200000") // 100 USD
	at := e.At(id, PurposeSupply)
	e.Give(at, "10000000000000000")
	e.Counts(at)
	c.Settle()
	c.Refresh()
	c.Accepts(borrower, c.Payout(address.ActionWithdraw, "eth", c.LessFees(id, "9999999999999000").String(), PayeeETH, "1000000000000000"))
	c.Accepts(borrower, c.BorrowUSDT("74000000"))
	c.Settle()
	loan = openLoan(c, w, 1)
	for range 7 { // BTC falls by 12 %, and the price is confirmed.
		c.Prices("4400000000000", "250000000000", "100000000")
	}
	cmd := liquidateCommand(c, borrower, "1", "", "0")
	cmd.CollateralPool, cmd.MaxFee = "eth", c.State.Grammar().Amount("eth", "0")
	return c, loan, c.Ask(w, cmd, func(a *address.Command) {
		a.Account, a.Nonce = address.LoanID(c.State.Genesis.ClusterName(), w.ID, 1), At(&c.State.Accounts, loan).Nonce
	})
}

func TestPruningLoanThatHoldsDust(t *testing.T) {
	base, loan, code := liquidateDust(t, 2)
	dust := LendingOf(base.State).SupplyShares(loan, "eth")
	if code != OK || dust.IsZero() {
		t.Fatalf("the liquidation under rules 2: %s, gained %s wei", code, dust)
	}
	settled := func(t *testing.T, c *Cluster) {
		t.Helper()
		beat(c)
		c.Restart()
		if c.Loan(loan).Phase != LoanReturned || LendingOf(c.State).SupplyShares(loan, "eth") != dust {
			t.Errorf("the loan is %s and holds %s wei", c.Loan(loan).Phase, LendingOf(c.State).SupplyShares(loan, "eth"))
		}
	}
	t.Run("pruned under rules 2", func(t *testing.T) {
		c := base.Apart()
		c.T = t
		c.Later(73 * core.HourMillis)
		if Has(&c.State.LoansReady, loan) || !failsUnderRules3(c) {
			t.Fatal("rules 2 indexed the loan")
		}
		c.Restart()
		c.VoteRules(3)
		settled(t, c)
	})
	t.Run("pruned under rules 3", func(t *testing.T) {
		c := base.Apart()
		c.T = t
		c.VoteRules(3)
		c.Later(73 * core.HourMillis)
		settled(t, c)
	})
}

func TestEmptyLoansKeepNobodyOut(t *testing.T) {
	c, _, _ := Lent(t, UnderRules(NewestRules))
	c.Broken = true // Check would walk all of them after every command.
	flooder, other := BTCWallet(50), BTCWallet(51)
	oldest := openLoan(c, flooder, 1)
	c.Tick(1000)
	model := openLoan(c, flooder, 2)
	for i := 0; c.State.IdleLoans.Len() < MaxIdle; i++ { // The others are copies, for speed.
		a := At(&c.State.Accounts, model)
		a.ID = fmt.Sprintf("%032x", i)
		LoanRows(&c.State.Loans).Put(a.ID, c.Loan(model))
		LendingOf(c.State).Accounts.Put(a.ID, a)
		TextRows(&c.State.IdleLoans).Put(IdleKey(c.Loan(model).Until, a.ID), a.ID)
	}
	LendingOf(c.State).Accounts.Fold()
	open := func(s *State) Code { return s.Apply(Command{Intent: other.Sign(c.LoanText(other, 1))}) }
	if code := open(c.State); code != Limit {
		t.Errorf("while the text that opened the oldest loan may be valid: %s", code)
	}

	c.Later(c.State.Params.ExpirySeconds * 1000)
	c.RefreshFees()
	c.Refresh()
	c.Accepts(flooder, address.Command{Action: address.ActionCancel}, func(a *address.Command) { // Activity does not protect it.
		a.Account, a.Nonce = Must(core.HexBytes16(oldest)), At(&c.State.Accounts, oldest).Nonce
	})
	older := c.State.View()
	older.Version = 2
	if code := open(older); code != Limit {
		t.Errorf("under rules 2: %s", code)
	}
	if code := open(c.State); code != OK || LendingOf(c.State).Accounts.Has(oldest) || c.State.IdleLoans.Len() != MaxIdle {
		t.Errorf("%s; the oldest loan is kept: %v; %d empty loans", code, LendingOf(c.State).Accounts.Has(oldest), c.State.IdleLoans.Len())
	}
}

func TestFundedLoansKeepNobodyOut(t *testing.T) {
	c, _, _ := Lent(t, UnderRules(NewestRules))
	for i := range MaxOpenLoans {
		NumberRows(&c.State.LoansReady).Put(fmt.Sprintf("%032x", i), 1)
	}
	if code := c.State.Apply(Command{Intent: BTCWallet(50).Sign(c.LoanText(BTCWallet(50), 1))}); code != OK {
		t.Errorf("with %d loans that hold coins: %s", MaxOpenLoans, code)
	}
}

func TestFreeAccountsListFewPayees(t *testing.T) {
	for version, want := range map[uint64]Code{2: OK, 3: NotAllowed} {
		c, w := Running(t, UnderRules(version)), ETHWallet(31)
		id := c.Open(w)
		add := func(i int) Code { return payees(c, w, address.ActionAddPayoutAddress, ETHWallet(100+i).ID) }
		for i := range payouts.MaxIdlePayees {
			if code := add(i); code != OK {
				t.Fatalf("rules %d: payee %d: %s", version, i, code)
			}
		}
		if code := add(payouts.MaxIdlePayees); code != want {
			t.Errorf("rules %d: one more: %s, want %s", version, code, want)
		}
		sendBTC(c, id, "100000")
		if code := add(payouts.MaxIdlePayees); code != OK {
			t.Errorf("rules %d: one more after a deposit: %s", version, code)
		}
	}
}

// Requests that open nothing are not counted by the API's limit on openings.
func TestFreeRequestsDoNotKeepAccountTableFull(t *testing.T) {
	c, _, _ := Lent(t, UnderRules(NewestRules))
	c.Broken = true // Check would walk all of them after every command.
	flooder := ETHWallet(50)
	model := c.Open(flooder)
	c.Later(24 * core.HourMillis)
	c.Accepts(flooder, address.Command{Action: address.ActionCancel})
	for i := 0; c.State.Idle.Len() < MaxIdle; i++ { // The others are copies, for speed.
		a := At(&c.State.Accounts, model)
		a.ID = fmt.Sprintf("%032x", i)
		LendingOf(c.State).Accounts.Put(a.ID, a)
		TextRows(&c.State.Idle).Put(IdleKey(a.Active, a.ID), a.ID)
	}
	LendingOf(c.State).Accounts.Fold()
	c.Tick(1000)
	active := At(&c.State.Accounts, model).Active
	c.Accepts(flooder, address.Command{Action: address.ActionCancel})
	if At(&c.State.Accounts, model).Active != active {
		t.Error("a free request moved an empty account behind those that were opened later")
	}
	if code := c.Ask(ETHWallet(51), address.Command{Action: address.ActionOpenAccount}); code != OK {
		t.Errorf("every empty account is a day old, and a newcomer gets %s", code)
	}
}

// The collateral of the oldest loan has been counted, and waits for its sweep.
func TestLoanWithCountedDepositIsNotEvicted(t *testing.T) {
	c, _, _ := Lent(t, UnderRules(NewestRules))
	c.Broken = true // Check would walk all of them after every command.
	victim, flooder, g := ETHWallet(49), BTCWallet(50), c.State.Grammar()
	text := c.LoanText(victim, 1, func(a *address.Command) {
		a.Collateral, a.CollateralPool, a.RefundTo = g.Amount("usdt.eth", "30000000000"), "usdt.eth", EthereumPayee(PayeeETH)
		a.Amount, a.Pool, a.MaxFee = g.Amount("btc", "20000000"), "btc", g.Amount("btc", "20000")
		a.To = Must(address.SplitCAIP10(BitcoinCAIP2 + ":" + PayeeBTC(7)))
	})
	if code := c.Run(Command{Intent: victim.Sign(text)}); code != OK {
		t.Fatal(code)
	}
	id := LoanOf(c, victim, 1)
	c.Later(c.State.Params.ExpirySeconds * 1000)
	c.RefreshFees()
	c.All(KindInflow, c.InflowTo(id, "usdt.eth", PurposeSupply, "30000000000"))
	model := openLoan(c, flooder, 1)
	for i := 0; c.State.IdleLoans.Len() < MaxIdle; i++ { // The others are copies, for speed.
		a := At(&c.State.Accounts, model)
		a.ID = fmt.Sprintf("%032x", i)
		LoanRows(&c.State.Loans).Put(a.ID, c.Loan(model))
		LendingOf(c.State).Accounts.Put(a.ID, a)
		TextRows(&c.State.IdleLoans).Put(IdleKey(c.Loan(model).Until, a.ID), a.ID)
	}
	LendingOf(c.State).Accounts.Fold()
	c.Run(Command{Intent: flooder.Sign(c.LoanText(flooder, 2))})
	for range 3 {
		c.Settle()
	}
	if a := At(&c.State.Accounts, id); !Has(&c.State.Loans, id) {
		t.Errorf("the loan is gone; %s USDT lie in an account with %d wallets", LendingOf(c.State).SuppliedIn(id, "usdt.eth"), len(a.Wallets))
	}
}
