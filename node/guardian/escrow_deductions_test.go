package guardian

import (
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

func TestAnOpenCollectionDoesNotInsureSuspendedFunds(t *testing.T) {
	c := newEscrowCluster(t, func(g *ledger.Genesis) {
		g.Version = 5
		g.Pools[slices.IndexFunc(g.Pools, func(p ledger.PoolParam) bool { return p.Asset == usdt })].SupplyCap = fixed.New(105_000e6)
	})
	c.lend()
	c.lender, c.liquidator = c.depositor(77)
	c.prices(33_000, 33_000)
	for _, units := range []string{"3000000000", "30000000000"} { // The second deposit is suspended.
		c.deposit(c.liquidator, usdt, units)
		c.minutes(4)
	}
	g := c.watcher()
	c.ok(g.Judge("a test"))
	whole, grammar := c.claimOf(g, c.liquidator), c.State.Grammar()
	payee, err := address.ParseCAIP10(plantest.EVMCAIP2 + ":" + plantest.Payee)
	c.ok(err)
	c.Ask(c.lender, address.Command{
		Action: address.ActionWithdraw, Pool: usdt, Amount: grammar.MaxAmount(usdt), To: payee, MaxFee: grammar.Amount(usdt, "10000000"),
	})
	for range 4 {
		c.minute()
		c.look(g)
	}
	withdrawn := c.claimOf(g, c.liquidator)
	c.liquidate()
	c.look(g)
	if got := c.claimOf(g, c.liquidator); got > withdrawn {
		t.Errorf("a claim of %d sats fell to %d with a paid withdrawal, and rose to %d with a collection from suspended funds", whole, withdrawn, got)
	}
}
