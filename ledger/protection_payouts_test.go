package ledger_test

import (
	"testing"

	"github.com/coffer-network/coffer/internal/ledgerdriver"
	. "github.com/coffer-network/coffer/ledger"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// While the journals of two members fail, the ledger accepts and plans a loan, but nobody signs it or its cancellation.
// The borrower has received nothing, and cannot cancel. During a pause, the same borrower is refunded instead
// (TestPayoutThatHasNotLeftIsRefundedFirst).
func TestLoanThatNobodySignsIsNotLiquidated(t *testing.T) {
	c, lender, borrower := Lent(t, Soon, func(g *Genesis) { g.Params.DeviationBps = 10_000 })
	id := c.State.NextOutflow
	c.Accepts(borrower, c.BorrowUSDT("37000000000"))
	c.Tick(1000)
	c.Payment()
	for range 10 { // Ten minutes without a signature, while bitcoin is 14% cheaper.
		c.Live(60_000)
		btcAt(c, btcLow)
	}
	before := c.HoldsBTC(AccountOf(c, borrower))
	if code := c.Ask(lender, liquidateCommand(c, borrower, "max", "", "0")); code == OK {
		t.Fatalf("the payout is %v and was never signed, but a liquidation has cut the collateral from %s to %s satoshis",
			c.StateOf(id), before, c.HoldsBTC(AccountOf(c, borrower)))
	}
}

func TestPlannedPayoutProtectsOnlyWhileItIsUnminedAndCovered(t *testing.T) {
	planned := func(t *testing.T) (c *Cluster, lender, borrower Wallet, b Batch) {
		c, lender, borrower = Lent(t, Soon, func(g *Genesis) { g.Params.DeviationBps = 10_000 })
		c.Accepts(borrower, c.BorrowUSDT("37000000000"))
		c.Tick(1000)
		b = c.Payment()
		for range 6 {
			btcAt(c, btcLow)
		}
		p := c.State.ProtectionOf(AccountOf(c, borrower))
		want := HeldFund{Kind: "planned-payout", Pool: "usdt.eth", Amount: Num("37000000000"), Outflow: b.Outflows[0]}
		if p.Reason != "payout" || len(p.Funds) != 1 || p.Funds[0] != want {
			t.Fatalf("%+v", p)
		}
		return c, lender, borrower, b
	}
	t.Run("the payment is mined", func(t *testing.T) {
		c, lender, borrower, b := planned(t)
		c.All(KindSpent, ledgerdriver.Spent(c.FinalFact(b, OutcomePaid)))
		if code := wouldLiquidate(c, lender, borrower); code != OK {
			t.Errorf("a liquidation is answered with %s", code)
		}
	})
	t.Run("its cancellation is mined", func(t *testing.T) {
		c, lender, borrower, b := planned(t)
		for !At(&c.State.Batches, b.ID).Newest().Cancels() {
			c.Live(60_000)
			btcAt(c, btcLow)
		}
		c.All(KindSpent, ledgerdriver.Spent(c.FinalFact(At(&c.State.Batches, b.ID), OutcomeSelf)))
		if code := wouldLiquidate(c, lender, borrower); code != Grace {
			t.Errorf("a liquidation is answered with %s", code)
		}
	})
	t.Run("the price falls further", func(t *testing.T) {
		c, lender, borrower, _ := planned(t)
		btcAt(c, "4200000000000")
		if code := wouldLiquidate(c, lender, borrower); code != OK {
			t.Errorf("a liquidation is answered with %s", code)
		}
	})
}

// The loan of 37,000 USDT was paid, and only the attested top-up protects it. The reason "payout" makes the app and the
// command line say that the loan is healthy without the payout, and that the delay ends if that arrives.
func TestDelayIsNotAscribedToAnIrrelevantPayout(t *testing.T) {
	c, _, borrower := Lent(t, Soon, func(g *Genesis) { g.Params.DeviationBps = 10_000 })
	id := AccountOf(c, borrower)
	c.Accepts(borrower, c.BorrowUSDT("37000000000"))
	c.Settle()
	c.Accepts(borrower, c.BorrowUSDT("100000000"))
	c.Tick(1000)
	c.All(KindInflow, c.InflowTo(id, USDTPool, PurposeRepay, "20000000000"))
	for range 6 {
		btcAt(c, btcLow)
	}
	if p := c.State.ProtectionOf(id); p.Reason != DelayDeposit {
		t.Errorf("the reason is %q, with the funds %+v", p.Reason, p.Funds)
	}
}
