package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// finalizeCancel waits until a batch is canceled, and makes that cancellation final.
func finalizeCancel(c *Cluster, b Batch) {
	c.T.Helper()
	c.Live(c.State.Params.AttemptMillis + 1000)
	b, a := c.Newest(b)
	if !a.Cancels() {
		c.T.Fatalf("the newest attempt is %s", a.Kind)
	}
	spent, final := c.SpentFact(b), c.FinalFact(b, OutcomeSelf)
	c.All(KindSpent, spent)
	c.Mine(b.Chain, 12)
	c.All(KindFinal, final)
	c.Tick(1000)
}

func TestChainHalt_CanceledLoanReservesNoBitcoin(t *testing.T) {
	c, borrower, lender := Lent(t, Soon)
	loan := c.State.NextOutflow
	c.Accepts(borrower, c.Payout(address.ActionBorrow, "btc", "1000000", PayeeBTC(2), "10000"))
	c.Tick(1000)
	haltByFork(c, Ethereum)
	finalizeCancel(c, c.BatchOf(loan))
	if c.StateOf(loan) != Refunded {
		t.Errorf("the loan is %s, and canceling it gives %s", c.StateOf(loan), c.Ask(borrower, address.Command{Action: address.ActionCancelOutflow, Outflow: loan}))
	}
	withdrawal := c.WithdrawBTC(lender, "40000000").ID
	if c.Tick(1000); c.StateOf(withdrawal) != Planned {
		t.Errorf("the lender's withdrawal is %s", c.StateOf(withdrawal))
	}
}

func TestChainHalt_StalePricesCancelNoIndependentPayout(t *testing.T) {
	c, w, _, b := Borrowed(t)
	c.Pay(b)
	haltByFork(c, Ethereum)
	LendingOf(c.State).Repay(AccountOf(c, w), USDTPool, Num("100000000"))
	LendingOf(c.State).RefreshRates()
	c.Restart()
	c.Refresh()
	withdrawal := c.WithdrawBTC(w, "1000000").ID
	c.Tick(1000)
	for end := c.State.Millis + 2*c.State.Params.AttemptMillis + 1000*c.State.Params.PriceMaxAge; c.State.Millis < end; {
		c.Tick(60_000)
		c.FeeRate(Bitcoin, At(&c.State.Rates, Bitcoin).Rate, 0)
	}
	if c.RefreshFees(); c.StateOf(withdrawal) != Planned || !maySignBatch(c, c.BatchOf(withdrawal)) {
		t.Errorf("after an outage of prices, the withdrawal is %s or cannot be signed", c.StateOf(withdrawal))
	}
}

func TestChainHalt_RescueRefundsNoPayoutThatMayBePaid(t *testing.T) {
	c, _, o, b := Borrowed(t, func(g *Genesis) { g.Params.DeviationBps = 10_000 })
	haltByFork(c, Bitcoin)
	finalizeCancel(c, b)
	haltByFork(c, Ethereum)
	c.Tick(16_000)
	c.Prices("120000000000", "250000000000", "100000000")
	c.Tick(16_000)
	if _, unhealthy := c.State.Dips.Get(o.Account); !unhealthy || c.StateOf(o.ID) != Queued {
		t.Errorf("the borrower is unhealthy: %v, and the loan is %s", unhealthy, c.StateOf(o.ID))
	}
}
