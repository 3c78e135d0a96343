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

func TestBadDebtHasItsPricesCheckedInsteadOfBeingDisputed(t *testing.T) {
	c := newServedCluster(t)
	c.funded()
	for _, name := range []string{ledger.EventWrittenOff, ledger.EventLossRecovered} {
		var n notes
		n.add(c.State, []ledger.Event{{Name: ledger.EventBadDebtShared, Asset: "btc"}, {Name: name, Asset: "btc"}}, nil)
		btc := func(p priceRange) bool { return p.Symbol == "BTC" }
		if len(n.disputes) > 0 || len(n.liquidations) != 1 || !slices.ContainsFunc(n.liquidations[0].Prices, btc) {
			t.Errorf("%s: disputes %v, checks %+v", name, n.disputes, n.liquidations)
		}
	}
}
