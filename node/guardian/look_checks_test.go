package guardian

import (
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// An invented bond would raise the cover limit, and so admit supply that nothing covers.
func TestAnExternalBondMustBeOnTheGuardiansChain(t *testing.T) {
	c := newServedCluster(t, func(g *ledger.Genesis) {
		g.Params.Guardians, g.Params.GuardianQuorum = []string{bondKeyOf(t, 1), bondKeyOf(t, 2), bondKeyOf(t, 3)}, 2
		slices.Sort(g.Params.Guardians)
	})
	g, _, account := c.funded()
	c.Say(0, ledger.KindBondKey, ledger.BondKey{Key: bondKeyOf(t, 4)})
	var bondAddress string
	for at := range c.State.Vouchers.All() {
		bondAddress = at
	}
	c.chains[ledger.Bitcoin].Deposit(bondAddress, "btc", fixed.MustParse(oneBitcoin))
	c.minute()
	c.minute()
	if c.advances(g); c.State.External.Len() != 1 {
		t.Fatalf("the ledger has %d bonds after one was locked", c.State.External.Len())
	}

	invented := c.Inflow(account, "btc", oneBitcoin, "b")
	invented.Address = bondAddress
	c.All(ledger.KindInflow, invented)
	if _, counted := c.State.External.Get(invented.ID); !counted {
		t.Fatal("the invented bond was not counted")
	}
	c.quietMinute()
	c.stops(g, invented.ID)
}

// The guardian has no reading from the time of the liquidation, and the market has recovered since.
func TestALiquidationDuringAnAbsenceIsSkipped(t *testing.T) {
	c := newServedCluster(t)
	absent, w, _ := c.funded()
	for range 6 {
		c.minute()
	}
	c.liquidate(c.guardian(), w, 45_000)
	c.oracle["btc"] = 50_000
	c.set(func() { c.market["BTC"] = 50_000 })
	for range 7 {
		c.minute()
	}
	c.advances(c.reopen(absent))
}
