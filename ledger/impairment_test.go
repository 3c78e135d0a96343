package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// runOnDeficit has a lender of 100,000 USDT in a pool with a deficit, who may withdraw the
// amount that is returned, and a second borrower below HF 1.
func runOnDeficit(t *testing.T, version uint64) (c *Cluster, runner, second Wallet, may fixed.Int) {
	t.Helper()
	c, liquidator, borrower := dipped(t, "5000000000000", UnderRules(version))
	runner, second = ETHWallet(8), BTCWallet(9)
	c.Deposit(c.Open(runner), "usdt.eth", PurposeSupply, "100000000000")
	c.Deposit(c.Open(second), "btc", PurposeSupply, "100000000")
	c.Refresh()
	c.Accepts(second, c.BorrowUSDT("26000000000"))
	c.Settle()
	c.Prices("3000000000000", "250000000000", "100000000")
	inheritDeficit(c, liquidator, borrower)
	may, limited := LendingOf(c.State).MayWithdraw(At(&c.State.Accounts, AccountOf(c, runner)), At(&c.State.Pools, "usdt.eth"))
	if !limited {
		t.Fatal("the pool has no deficit limit")
	}
	return c, runner, second, may
}

// What is left after a lender has withdrawn up to the limit is their part of the loss.
func TestDeficitLimitCannotBeBypassed(t *testing.T) {
	for version, want := range map[uint64][2]Code{2: {OK, OK}, 3: {DeficitLimit, NoCollateral}, 4: {DeficitLimit, NoCollateral}} {
		c, runner, second, may := runOnDeficit(t, version)
		c.Accepts(runner, c.Payout(address.ActionWithdraw, "usdt.eth", may.String(), PayeeETH, "10000000"))
		if code := c.Apart().Ask(runner, liquidateCommand(c, second, "4000000000", "", "0")); code != want[0] {
			t.Errorf("rules %d: spending the rest on a liquidation: %s, want %s", version, code, want[0])
		}
		if code := c.Ask(runner, c.Payout(address.ActionBorrow, "btc", "5000000", PayeeBTC(1), "20000")); code != want[1] {
			t.Errorf("rules %d: borrowing against the rest: %s, want %s", version, code, want[1])
		}
	}
}

func TestLiquidationCountsAgainstDeficitLimit(t *testing.T) {
	c, runner, second, may := runOnDeficit(t, NewestRules)
	c.Accepts(runner, liquidateCommand(c, second, "4000000000", "", "0"))
	want := Must(fixed.Sub(may, Num("4000000000")))
	if got := c.State.MaxWithdraw(AccountOf(c, runner), "usdt.eth"); got != want {
		t.Errorf("the liquidator may withdraw %s, want %s", got, want)
	}
}
