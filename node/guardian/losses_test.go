package guardian

import (
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger"
)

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
