package ledger

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// runOnDeficit has a lender of 100,000 USDT in a pool with a deficit, who may withdraw the
// amount that is returned, and a second borrower below HF 1.
func runOnDeficit(t *testing.T, version uint64) (c *cluster, runner, second wallet, may fixed.Int) {
	t.Helper()
	c, liquidator, borrower := dipped(t, "5000000000000", underRules(version))
	runner, second = ethWallet(8), btcWallet(9)
	c.deposit(c.open(runner), "usdt.eth", PurposeSupply, "100000000000")
	c.deposit(c.open(second), "btc", PurposeSupply, "100000000")
	c.refresh()
	c.accepts(second, c.borrowUSDT("26000000000"))
	c.settle()
	c.prices("3000000000000", "250000000000", "100000000")
	c.inheritDeficit(liquidator, borrower)
	may, limited := lendingOf(c.s).MayWithdraw(c.s.Accounts.at(accountOf(c, runner)), c.s.Pools.at("usdt.eth"))
	if !limited {
		t.Fatal("the pool has no deficit limit")
	}
	return c, runner, second, may
}

// What is left after a lender has withdrawn up to the limit is their part of the loss.
func TestDeficitLimitCannotBeBypassed(t *testing.T) {
	for version, want := range map[uint64][2]Code{2: {OK, OK}, 3: {DeficitLimit, NoCollateral}, 4: {DeficitLimit, NoCollateral}} {
		c, runner, second, may := runOnDeficit(t, version)
		c.accepts(runner, c.payout(address.ActionWithdraw, "usdt.eth", may.String(), payeeETH, "10000000"))
		if code := c.apart().ask(runner, c.liquidate(second, "4000000000", "", "0")); code != want[0] {
			t.Errorf("rules %d: spending the rest on a liquidation: %s, want %s", version, code, want[0])
		}
		if code := c.ask(runner, c.payout(address.ActionBorrow, "btc", "5000000", payeeBTC(1), "20000")); code != want[1] {
			t.Errorf("rules %d: borrowing against the rest: %s, want %s", version, code, want[1])
		}
	}
}

func TestLiquidationCountsAgainstDeficitLimit(t *testing.T) {
	c, runner, second, may := runOnDeficit(t, NewestRules)
	c.accepts(runner, c.liquidate(second, "4000000000", "", "0"))
	want := must(fixed.Sub(may, n("4000000000")))
	if got := c.s.MaxWithdraw(accountOf(c, runner), "usdt.eth"); got != want {
		t.Errorf("the liquidator may withdraw %s, want %s", got, want)
	}
}
