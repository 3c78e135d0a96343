package ledger

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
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
		if owed := c.s.owedIn(id, "usdt.eth"); version >= 3 && !near(owed, n("3000000")) {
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
		c.refresh()
		cmd := c.liquidate(w, "max", "", "0")
		cmd.Pool, cmd.Amount = "btc", c.s.Grammar().MaxAmount("btc")
		if code := c.ask(stranger, cmd); code != want {
			t.Fatalf("rules %d: %s, want %s", version, code, want)
		}
		if want != OK {
			continue
		}
		e, _ := c.event(EventWrittenOff)
		if p := c.s.Pools.at("btc"); c.s.Accounts.at(id).indebted() || !near(p.Deficit, n("50000000")) || !p.Frozen || e.Account != id {
			t.Fatalf("deficit %s, frozen %v, event %+v", p.Deficit, p.Frozen, e)
		}
		c.restart()

		// The deposit confirms after all. Its owner has had it once already.
		f.Height, f.Block = c.s.Tips.at(Bitcoin).Height, "block-3"
		c.all(KindInflow, f)
		has := must(fixed.Add(c.s.suppliedIn(id, "btc"), c.s.Suspense.at(id+"/btc").Amount))
		if p := c.s.Pools.at("btc"); !has.IsZero() || !near(p.Deficit, fixed.Int{}) || c.s.ReversalDebts.len() != 0 {
			t.Errorf("after the deposit came back its owner has %s, and the deficit is %s", has, p.Deficit)
		}
	}
}

func TestLiquidationThatRepaysNothingIsRefused(t *testing.T) {
	c, loan, code := liquidateDust(t, 3)
	if code != NoCollateral || !c.s.supplyShares(loan, "eth").IsZero() {
		t.Errorf("%s, and the empty account has %s wei", code, c.s.supplyShares(loan, "eth"))
	}
}
