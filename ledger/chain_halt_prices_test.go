package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// A loan of 1,000 USDT is repaid in full during the halt. It never needed the hundredth of the collateral that is withdrawn.
func TestChainHalt_StalePricesCancelNoPayoutAfterFullRepayment(t *testing.T) {
	c, w, _, b := Borrowed(t)
	c.Pay(b)
	haltByFork(c, Ethereum)
	LendingOf(c.State).Repay(AccountOf(c, w), USDTPool, Num("1001000000"))
	LendingOf(c.State).RefreshRates()
	c.Restart()
	c.Refresh()
	withdrawal := c.WithdrawBTC(w, "1000000").ID
	c.Tick(1000)
	for end := c.State.Millis + 2*c.State.Params.AttemptMillis + 1000*c.State.Params.PriceMaxAge; c.State.Millis < end; {
		c.Tick(60_000)
		c.FeeRate(Bitcoin, At(&c.State.Rates, Bitcoin).Rate, 0)
	}
	if c.RefreshFees(); c.StateOf(withdrawal) != Planned {
		t.Errorf("after an outage of prices, the withdrawal is %s", c.StateOf(withdrawal))
	}
}
