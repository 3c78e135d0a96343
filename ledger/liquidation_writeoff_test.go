package ledger

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// A lender sends an insolvent borrower 3 USD that are not final, and then leaves.
func TestUnfinalDustDoesNotPostponeWriteOff(t *testing.T) {
	for version, want := range map[uint64]Code{2: OK, 3: DeficitLimit} {
		c, liquidator, borrower := dipped(t, "3000000000000", underRules(version))
		runner, id := ethWallet(8), accountOf(c, borrower)
		c.deposit(c.open(runner), "usdt.eth", PurposeSupply, "50000000000")
		c.send(id, "10000")
		c.refresh()
		c.accepts(liquidator, c.liquidate(borrower, "max", "", "0"))
		c.explainedLiquidation()
		if owed := lendingOf(c.s).OwedIn(id, "usdt.eth"); version >= 3 && !near(owed, n("3000000")) {
			t.Errorf("the borrower owes %s on a deposit of 3 USD", owed)
		}
		if code := c.ask(runner, c.payout(address.ActionWithdraw, "usdt.eth", c.lessFees(accountOf(c, runner), "50000000000").String(), payeeETH, "10000000")); code != want {
			t.Errorf("rules %d: the lender withdraws everything: %s, want %s", version, code, want)
		}
	}
}

func TestWriteOffNeedsInsolvency(t *testing.T) {
	alone := func(c *cluster, borrower wallet) address.Command {
		cmd := c.liquidate(borrower, "1", "", "0")
		cmd.CollateralPool, cmd.MaxFee = "usdt.eth", c.s.Grammar().Amount("usdt.eth", "0")
		return cmd
	}
	for name, tc := range map[string]struct {
		btc    string
		before func(c *cluster, borrower AccountID)
		want   Code
	}{
		"collateral worth a liquidation": {"3000000000000", func(*cluster, AccountID) {}, NoCollateral},
		"little collateral":              {"90000000000", func(*cluster, AccountID) {}, OK},
		"a large deposit on its way":     {"90000000000", func(c *cluster, id AccountID) { c.send(id, "5000000000") }, NoCollateral},
		"a paused collateral pool": {"90000000000", func(c *cluster, _ AccountID) {
			p := c.s.Pools.at("btc")
			p.Paused = true
			c.s.Pools.put("btc", p)
		}, NoCollateral},
	} {
		c, lender, borrower := dipped(t, tc.btc, underRules(3))
		tc.before(c, accountOf(c, borrower))
		shown := c.s.AtRisk("", 1)[0].BadDebt
		code := c.ask(lender, alone(c, borrower))
		if deficit := c.s.Pools.at("usdt.eth").Deficit; code != tc.want || deficit.IsZero() == (code == OK) || shown.IsZero() == (code == OK) {
			t.Errorf("%s: %s with a deficit of %s, want %s; liquidators were shown bad debt of %s", name, code, deficit, tc.want, shown)
		}
	}
}

// A deposit of 0.5 BTC is withdrawn and then undone with its block.
func TestDebtWithoutCollateralIsWrittenOff(t *testing.T) {
	for version, want := range map[uint64]Code{2: NoCollateral, 3: OK} {
		c, _, _ := lent(t, underRules(version))
		w, stranger := btcWallet(9), ethWallet(10)
		id := c.open(w)
		c.open(stranger)
		f := c.inflowTo(id, "btc", PurposeSupply, "50000000")
		c.all(KindInflow, f)
		c.withdrawBTC(w, "50000000")
		c.tick(1000)
		c.undo(f)
		c.pay(c.payment())
		c.mine(Bitcoin, core.ReversalWindow)
		c.refresh()
		if code := c.ask(stranger, c.writeOffOf(w, "btc")); code != want {
			t.Fatalf("rules %d: %s, want %s", version, code, want)
		}
		if want != OK {
			continue
		}
		e, _ := c.event(EventWrittenOff)
		if p := c.s.Pools.at("btc"); c.s.Accounts.at(id).Indebted() || !near(p.Deficit, n("50000000")) || !p.Frozen || e.Account != id {
			t.Fatalf("deficit %s, frozen %v, event %+v", p.Deficit, p.Frozen, e)
		}
		c.restart()

		// The deposit confirms after all. Its owner has had it once already.
		f.Height, f.Block = c.s.Tips.at(Bitcoin).Height, "block-3"
		c.all(KindInflow, f)
		has := must(fixed.Add(lendingOf(c.s).SuppliedIn(id, "btc"), c.s.Suspense.at(id+"/btc").Amount))
		if p := c.s.Pools.at("btc"); !has.IsZero() || !near(p.Deficit, fixed.Int{}) || c.s.ReversalDebts.len() != 0 {
			t.Errorf("after the deposit came back its owner has %s, and the deficit is %s", has, p.Deficit)
		}
	}
}

func TestLiquidationThatRepaysNothingIsRefused(t *testing.T) {
	for version, want := range map[uint64]Code{3: NoCollateral, 4: InsufficientBalance} { // From version 4 on it costs a base unit.
		c, loan, code := liquidateDust(t, version)
		if code != want || !lendingOf(c.s).SupplyShares(loan, "eth").IsZero() {
			t.Errorf("rules %d: %s, and the empty account has %s wei", version, code, lendingOf(c.s).SupplyShares(loan, "eth"))
		}
	}
}

// writeOffOf asks for the write-off of an account's debt in a pool, without repaying anything.
func (c *cluster) writeOffOf(borrower wallet, pool string) address.Command {
	cmd := c.liquidate(borrower, "max", "", "0")
	cmd.Pool, cmd.Amount = pool, c.s.Grammar().MaxAmount(pool)
	return cmd
}

func (c *cluster) holdsBTC(id AccountID) fixed.Int {
	return must(fixed.Add(lendingOf(c.s).SuppliedIn(id, "btc"), c.s.Suspense.at(id+"/btc").Amount))
}

// The deposit is undone while its withdrawal is still queued, so nothing has been lost yet.
func TestWriteOffDoesNotReleaseQueuedWithdrawal(t *testing.T) {
	c, _, _ := lent(t, underRules(NewestRules))
	w, second := btcWallet(9), ethWallet(10)
	id := c.open(w)
	c.open(second)
	f := c.inflowTo(id, "btc", PurposeSupply, "50000000")
	c.all(KindInflow, f)
	o := c.withdrawBTC(w, "50000000")
	c.undo(f)
	c.mine(Bitcoin, core.ReversalWindow)
	code := c.ask(second, c.writeOffOf(w, "btc"))
	c.settle()
	if p := c.s.Pools.at("btc"); c.state(o.ID) == Paid || !p.Deficit.IsZero() {
		t.Errorf("write-off %s; the withdrawal is paid: %v; deficit %s", code, c.state(o.ID) == Paid, p.Deficit)
	}
}

// Of a deposit that is undone, 0.49 BTC have left and 0.01 BTC are still queued.
func TestWriteOffRefundsQueuedWithdrawal(t *testing.T) {
	c, lender, _ := lent(t, underRules(3))
	w := btcWallet(9)
	id := c.open(w)
	f := c.inflowTo(id, "btc", PurposeSupply, "50000000")
	c.all(KindInflow, f)
	c.withdrawBTC(w, "49000000")
	c.tick(1000)
	o := c.withdrawBTC(w, "1000000")
	c.undo(f)
	c.mine(Bitcoin, core.ReversalWindow)
	cmd := c.writeOffOf(w, "btc")
	cmd.CollateralPool, cmd.MaxFee = "usdt.eth", c.s.Grammar().Amount("usdt.eth", "0")
	c.accepts(lender, cmd)
	if deficit := c.s.Pools.at("btc").Deficit; c.state(o.ID) != Refunded || !near(deficit, n("49000000")) {
		t.Errorf("the withdrawal is %s, and the deficit is %s", c.state(o.ID), deficit)
	}
}

func TestSmallReversalDoesNotPostponeWriteOff(t *testing.T) {
	c, liquidator, borrower := dipped(t, "3000000000000", underRules(3))
	lendingOf(c.s).NoteReversalDebt(&fixed.Calc{}, accountOf(c, borrower), "usdt.eth", n("100000000"))
	c.accepts(liquidator, c.liquidate(borrower, "max", "", "0"))
	if owed := lendingOf(c.s).OwedIn(accountOf(c, borrower), "usdt.eth"); !owed.IsZero() {
		t.Errorf("the borrower still owes %s", owed)
	}
}

// Members stop accepting BTC as collateral. The borrower owes 20,000 USDT on 50,000 USD.
func TestSupplyThatIsNoCollateralStillBacksDebt(t *testing.T) {
	c, _, borrower := lent(t, underRules(NewestRules), quick)
	second := ethWallet(10)
	c.open(second)
	c.accepts(borrower, c.borrowUSDT("20000000000"))
	c.settle()
	c.carried(Proposal{Kind: ProposeSet, Text: "no collateral", Changes: []Change{{Pool: "btc", Name: "lt", Value: "0"}, {Pool: "btc", Name: "ltv", Value: "0"}}})
	for i := 0; i < 1000 && c.s.Pools.at("btc").Param.LT > 0; i++ {
		c.tick(5_000)
	}
	if lt := c.s.Pools.at("btc").Param.LT; lt != 0 {
		t.Fatalf("the threshold is %d", lt)
	}
	c.refreshFees()
	code := c.ask(second, c.writeOffOf(borrower, "usdt.eth"))
	if c.ask(borrower, c.payout(address.ActionWithdraw, "btc", "100000000", payeeBTC(1), "20000")) == OK {
		t.Errorf("write-off %s; the borrower withdrew all collateral and left a deficit of %s", code, c.s.Pools.at("usdt.eth").Deficit)
	}
}

// The deposit returns in the next block, so the pool has lost nothing.
func TestBondsDoNotPayForOrdinaryReorganization(t *testing.T) {
	c, _, operator := lent(t, underRules(NewestRules))
	c.accepts(operator, c.lock(0, "btc", "60000000"))
	bond := c.s.BondID(c.s.Epoch().Members[0].ID, "btc")
	w, stranger := btcWallet(9), ethWallet(10)
	id := c.open(w)
	c.open(stranger)
	f := c.inflowTo(id, "btc", PurposeSupply, "50000000")
	c.all(KindInflow, f)
	c.withdrawBTC(w, "50000000")
	c.tick(1000)
	c.undo(f)
	if code := c.ask(stranger, c.writeOffOf(w, "btc")); code != NoCollateral {
		t.Errorf("a write-off right after the reversal: %s", code)
	}
	f.Height, f.Block = c.s.Tips.at(Bitcoin).Height, "block-3"
	c.all(KindInflow, f)
	if left := lendingOf(c.s).SuppliedIn(bond, "btc"); !near(left, n("60000000")) {
		t.Errorf("the bond has %s of 60000000, and the treasury has %s", left, c.s.Pools.at("btc").TreasuryShares)
	}
}

// The deposit is undone under rules 2, and confirms again under rules 3.
func TestDepositUndoneUnderRules2IsCreditedOnce(t *testing.T) {
	c, _, _ := lent(t, underRules(2))
	w, second := btcWallet(9), ethWallet(10)
	id := c.open(w)
	c.open(second)
	f := c.inflowTo(id, "btc", PurposeSupply, "50000000")
	c.all(KindInflow, f)
	c.withdrawBTC(w, "50000000")
	c.tick(1000)
	c.undo(f)
	c.pay(c.payment())
	c.voteRules(3)
	c.mine(Bitcoin, core.ReversalWindow)
	c.refresh()
	c.accepts(second, c.writeOffOf(w, "btc"))
	f.Height, f.Block = c.s.Tips.at(Bitcoin).Height, "block-3"
	c.all(KindInflow, f)
	if has := c.holdsBTC(id); !has.IsZero() {
		t.Errorf("the owner was paid the deposit and has %s again; the deficit is %s", has, c.s.Pools.at("btc").Deficit)
	}
}
