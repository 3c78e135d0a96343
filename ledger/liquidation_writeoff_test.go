package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// A lender sends an insolvent borrower 3 USD that are not final, and then leaves.
func TestUnfinalDustDoesNotPostponeWriteOff(t *testing.T) {
	for version, want := range map[uint64]Code{2: OK, 3: DeficitLimit} {
		c, liquidator, borrower := dipped(t, "3000000000000", UnderRules(version))
		runner, id := ETHWallet(8), AccountOf(c, borrower)
		c.Deposit(c.Open(runner), "usdt.eth", PurposeSupply, "50000000000")
		sendBTC(c, id, "10000")
		c.Refresh()
		c.Accepts(liquidator, liquidateCommand(c, borrower, "max", "", "0"))
		explainedLiquidation(c)
		if owed := LendingOf(c.State).OwedIn(id, "usdt.eth"); version >= 3 && !near(owed, Num("3000000")) {
			t.Errorf("the borrower owes %s on a deposit of 3 USD", owed)
		}
		if code := c.Ask(runner, c.Payout(address.ActionWithdraw, "usdt.eth", c.LessFees(AccountOf(c, runner), "50000000000").String(), PayeeETH, "10000000")); code != want {
			t.Errorf("rules %d: the lender withdraws everything: %s, want %s", version, code, want)
		}
	}
}

func TestWriteOffNeedsInsolvency(t *testing.T) {
	alone := func(c *Cluster, borrower Wallet) address.Command {
		cmd := liquidateCommand(c, borrower, "1", "", "0")
		cmd.CollateralPool, cmd.MaxFee = "usdt.eth", c.State.Grammar().Amount("usdt.eth", "0")
		return cmd
	}
	for name, tc := range map[string]struct {
		btc    string
		before func(c *Cluster, borrower AccountID)
		want   Code
	}{
		"collateral worth a liquidation": {"3000000000000", func(*Cluster, AccountID) {}, NoCollateral},
		"little collateral":              {"90000000000", func(*Cluster, AccountID) {}, OK},
		"a large deposit on its way":     {"90000000000", func(c *Cluster, id AccountID) { sendBTC(c, id, "5000000000") }, NoCollateral},
		"a paused collateral pool": {"90000000000", func(c *Cluster, _ AccountID) {
			p := At(&c.State.Pools, "btc")
			p.Paused = true
			LendingOf(c.State).Pools.Put("btc", p)
		}, NoCollateral},
	} {
		c, lender, borrower := dipped(t, tc.btc, UnderRules(3))
		tc.before(c, AccountOf(c, borrower))
		shown := c.State.AtRisk("", 1)[0].BadDebt
		code := c.Ask(lender, alone(c, borrower))
		if deficit := At(&c.State.Pools, "usdt.eth").Deficit; code != tc.want || deficit.IsZero() == (code == OK) || shown.IsZero() == (code == OK) {
			t.Errorf("%s: %s with a deficit of %s, want %s; liquidators were shown bad debt of %s", name, code, deficit, tc.want, shown)
		}
	}
}

// A deposit of 0.5 BTC is withdrawn and then undone with its block.
func TestDebtWithoutCollateralIsWrittenOff(t *testing.T) {
	for version, want := range map[uint64]Code{2: NoCollateral, 3: OK} {
		c, _, _ := Lent(t, UnderRules(version))
		w, stranger := BTCWallet(9), ETHWallet(10)
		id := c.Open(w)
		c.Open(stranger)
		f := c.InflowTo(id, "btc", PurposeSupply, "50000000")
		c.All(KindInflow, f)
		c.WithdrawBTC(w, "50000000")
		c.Tick(1000)
		c.Undo(f)
		c.Pay(c.Payment())
		c.Mine(Bitcoin, core.ReversalWindow)
		c.Refresh()
		if code := c.Ask(stranger, writeOffOf(c, w, "btc")); code != want {
			t.Fatalf("rules %d: %s, want %s", version, code, want)
		}
		if want != OK {
			continue
		}
		e, _ := c.Event(EventWrittenOff)
		if p := At(&c.State.Pools, "btc"); At(&c.State.Accounts, id).Indebted() || !near(p.Deficit, Num("50000000")) || !p.Frozen || e.Account != id {
			t.Fatalf("deficit %s, frozen %v, event %+v", p.Deficit, p.Frozen, e)
		}
		c.Restart()

		// The deposit confirms after all. Its owner has had it once already.
		f.Height, f.Block = At(&c.State.Tips, Bitcoin).Height, "block-3"
		c.All(KindInflow, f)
		has := Must(fixed.Add(LendingOf(c.State).SuppliedIn(id, "btc"), At(&c.State.Suspense, id+"/btc").Amount))
		if p := At(&c.State.Pools, "btc"); !has.IsZero() || !near(p.Deficit, fixed.Int{}) || c.State.ReversalDebts.Len() != 0 {
			t.Errorf("after the deposit came back its owner has %s, and the deficit is %s", has, p.Deficit)
		}
	}
}

func TestLiquidationThatRepaysNothingIsRefused(t *testing.T) {
	for version, want := range map[uint64]Code{3: NoCollateral, NewestRules: InsufficientBalance} { // From version 4 on it costs a base unit.
		c, loan, code := liquidateDust(t, version)
		if code != want || !LendingOf(c.State).SupplyShares(loan, "eth").IsZero() {
			t.Errorf("rules %d: %s, and the empty account has %s wei", version, code, LendingOf(c.State).SupplyShares(loan, "eth"))
		}
	}
}

// writeOffOf asks for the write-off of an account's debt in a pool, without repaying anything.
func writeOffOf(c *Cluster, borrower Wallet, pool string) address.Command {
	cmd := liquidateCommand(c, borrower, "max", "", "0")
	cmd.Pool, cmd.Amount = pool, c.State.Grammar().MaxAmount(pool)
	return cmd
}

// The deposit is undone while its withdrawal is still queued, so nothing has been lost yet.
func TestWriteOffDoesNotReleaseQueuedWithdrawal(t *testing.T) {
	c, _, _ := Lent(t, UnderRules(NewestRules))
	w, second := BTCWallet(9), ETHWallet(10)
	id := c.Open(w)
	c.Open(second)
	f := c.InflowTo(id, "btc", PurposeSupply, "50000000")
	c.All(KindInflow, f)
	o := c.WithdrawBTC(w, "50000000")
	c.Undo(f)
	c.Mine(Bitcoin, core.ReversalWindow)
	code := c.Ask(second, writeOffOf(c, w, "btc"))
	c.Settle()
	if p := At(&c.State.Pools, "btc"); c.StateOf(o.ID) == Paid || !p.Deficit.IsZero() {
		t.Errorf("write-off %s; the withdrawal is paid: %v; deficit %s", code, c.StateOf(o.ID) == Paid, p.Deficit)
	}
}

// Of a deposit that is undone, 0.49 BTC have left and 0.01 BTC are still queued.
func TestWriteOffRefundsQueuedWithdrawal(t *testing.T) {
	c, lender, _ := Lent(t, UnderRules(3))
	w := BTCWallet(9)
	id := c.Open(w)
	f := c.InflowTo(id, "btc", PurposeSupply, "50000000")
	c.All(KindInflow, f)
	c.WithdrawBTC(w, "49000000")
	c.Tick(1000)
	o := c.WithdrawBTC(w, "1000000")
	c.Undo(f)
	c.Mine(Bitcoin, core.ReversalWindow)
	cmd := writeOffOf(c, w, "btc")
	cmd.CollateralPool, cmd.MaxFee = "usdt.eth", c.State.Grammar().Amount("usdt.eth", "0")
	c.Accepts(lender, cmd)
	if deficit := At(&c.State.Pools, "btc").Deficit; c.StateOf(o.ID) != Refunded || !near(deficit, Num("49000000")) {
		t.Errorf("the withdrawal is %s, and the deficit is %s", c.StateOf(o.ID), deficit)
	}
}

func TestSmallReversalDoesNotPostponeWriteOff(t *testing.T) {
	c, liquidator, borrower := dipped(t, "3000000000000", UnderRules(3))
	LendingOf(c.State).NoteReversalDebt(&fixed.Calc{}, AccountOf(c, borrower), "usdt.eth", Num("100000000"))
	c.Accepts(liquidator, liquidateCommand(c, borrower, "max", "", "0"))
	if owed := LendingOf(c.State).OwedIn(AccountOf(c, borrower), "usdt.eth"); !owed.IsZero() {
		t.Errorf("the borrower still owes %s", owed)
	}
}

// Members stop accepting BTC as collateral. The borrower owes 20,000 USDT on 50,000 USD.
func TestSupplyThatIsNoCollateralStillBacksDebt(t *testing.T) {
	c, _, borrower := Lent(t, UnderRules(NewestRules), quick)
	second := ETHWallet(10)
	c.Open(second)
	c.Accepts(borrower, c.BorrowUSDT("20000000000"))
	c.Settle()
	c.Carried(Proposal{Kind: ProposeSet, Text: "no collateral", Changes: []Change{{Pool: "btc", Name: "lt", Value: "0"}, {Pool: "btc", Name: "ltv", Value: "0"}}})
	for i := 0; i < 1000 && At(&c.State.Pools, "btc").Param.LT > 0; i++ {
		c.Tick(5_000)
	}
	if lt := At(&c.State.Pools, "btc").Param.LT; lt != 0 {
		t.Fatalf("the threshold is %d", lt)
	}
	c.RefreshFees()
	code := c.Ask(second, writeOffOf(c, borrower, "usdt.eth"))
	if c.Ask(borrower, c.Payout(address.ActionWithdraw, "btc", "100000000", PayeeBTC(1), "20000")) == OK {
		t.Errorf("write-off %s; the borrower withdrew all collateral and left a deficit of %s", code, At(&c.State.Pools, "usdt.eth").Deficit)
	}
}

// The deposit returns in the next block, so the pool has lost nothing.
func TestBondsDoNotPayForOrdinaryReorganization(t *testing.T) {
	c, _, operator := Lent(t, UnderRules(5)) // From FinalPayouts on, the withdrawal would wait.
	c.Accepts(operator, lockCommand(c, 0, "btc", "60000000"))
	bond := c.State.BondID(c.State.Epoch().Members[0].ID, "btc")
	w, stranger := BTCWallet(9), ETHWallet(10)
	id := c.Open(w)
	c.Open(stranger)
	f := c.InflowTo(id, "btc", PurposeSupply, "50000000")
	c.All(KindInflow, f)
	c.WithdrawBTC(w, "50000000")
	c.Tick(1000)
	c.Undo(f)
	if code := c.Ask(stranger, writeOffOf(c, w, "btc")); code != NoCollateral {
		t.Errorf("a write-off right after the reversal: %s", code)
	}
	f.Height, f.Block = At(&c.State.Tips, Bitcoin).Height, "block-3"
	c.All(KindInflow, f)
	if left := LendingOf(c.State).SuppliedIn(bond, "btc"); !near(left, Num("60000000")) {
		t.Errorf("the bond has %s of 60000000, and the treasury has %s", left, At(&c.State.Pools, "btc").TreasuryShares)
	}
}

// The deposit is undone under rules 2, and confirms again under rules 3.
func TestDepositUndoneUnderRules2IsCreditedOnce(t *testing.T) {
	c, _, _ := Lent(t, UnderRules(2))
	w, second := BTCWallet(9), ETHWallet(10)
	id := c.Open(w)
	c.Open(second)
	f := c.InflowTo(id, "btc", PurposeSupply, "50000000")
	c.All(KindInflow, f)
	c.WithdrawBTC(w, "50000000")
	c.Tick(1000)
	c.Undo(f)
	c.Pay(c.Payment())
	c.VoteRules(3)
	c.Mine(Bitcoin, core.ReversalWindow)
	c.Refresh()
	c.Accepts(second, writeOffOf(c, w, "btc"))
	f.Height, f.Block = At(&c.State.Tips, Bitcoin).Height, "block-3"
	c.All(KindInflow, f)
	if has := c.HoldsBTC(id); !has.IsZero() {
		t.Errorf("the owner was paid the deposit and has %s again; the deficit is %s", has, At(&c.State.Pools, "btc").Deficit)
	}
}
