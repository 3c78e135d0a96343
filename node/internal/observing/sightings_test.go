package observing

import (
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
)

// openAccount opens the account of a new wallet.
func openAccount(t *testing.T, c *apitest.Cluster) ledger.AccountID {
	t.Helper()
	srv := httptest.NewServer(api.New(c, api.Config{}))
	defer srv.Close()
	node, err := client.New(srv.URL, nil)
	if err != nil {
		t.Fatal(err)
	}
	pin, err := client.Meet(t.Context(), node)
	if err != nil {
		t.Fatal(err)
	}
	w, err := client.NewWallet(pin)
	if err != nil {
		t.Fatal(err)
	}
	a, err := node.Open(t.Context(), w.SignerETH())
	if err != nil {
		t.Fatal(err)
	}
	return a.ID
}

// For Ether, the adapter reports the total that an address has ever received. The owner sees the part that the
// ledger has not counted, and the shortfall if that is too little.
func TestSightingsOfEther(t *testing.T) {
	c := apitest.NewWithKeys(t, func(g *ledger.Genesis) {
		p := g.Pools[0]
		p.Asset = "eth"
		g.Pools = slices.Insert(g.Pools, 1, p)
	})
	id := openAccount(t, c)
	at, _ := c.View().AddressOf(id, ledger.Ethereum, ledger.PurposeSupply)
	const ether = 1_000_000_000_000_000_000
	received := func(wei uint64) chains.Seen {
		c.Mine(ledger.Ethereum, 32)
		tip, _ := c.View().Tips.Get(ledger.Ethereum)
		return chains.Seen{Depth: 33, Fact: ledger.InflowFact{
			Chain: ledger.Ethereum, ID: ledger.NativeID(at.Address, tip.Height), Address: at.Address, Asset: "eth", Amount: fixed.New(wei), Height: tip.Height, Block: "final",
		}}
	}
	first := received(ether)
	if x := sighting(c.View(), first); x.Amount != "1000000000000000000" {
		t.Errorf("the first: %+v", x)
	}
	c.Say(ledger.KindInflow, first.Fact)
	c.Settle()
	next := received(ether + 5)
	o := NewObserver(workertest.At(c.View()), "", nil)
	o.noteChain(ledger.Ethereum, 1, chains.Observations{Small: []chains.Seen{next}}, nil)
	got := o.Sightings(id)
	if len(got) != 1 || got[0].Amount != "5" || got[0].Shortfall == nil || got[0].Shortfall.Found != "5" || !got[0].Shortfall.TopUp {
		t.Fatalf("5 wei more: %+v", got)
	}
	least, _ := c.View().SweepLeast(at.Address, "eth")
	twice, _ := fixed.Add(least, least) // fees may double
	if missing, _ := fixed.Sub(twice, fixed.New(5)); got[0].Shortfall.Missing != missing.String() || got[0].Shortfall.Minimum != twice.String() {
		t.Errorf("missing %+v of %s", got[0].Shortfall, least)
	}
	word := func(more fixed.Int) ledger.NativeWord { // for a balance that exceeds the counted one by more
		seen, _ := c.View().NativeReceived(at.Address, next.Fact.Height, least)
		want, _ := fixed.Add(fixed.New(ether), more)
		lacks, _ := fixed.Sub(want, seen)
		balance, _ := fixed.Add(least, lacks)
		_, word := c.View().NativeReceived(at.Address, next.Fact.Height, balance)
		return word
	}
	if less, _ := fixed.Sub(least, fixed.New(1)); word(least) != ledger.NativeMore || word(less) != ledger.NativeSmall {
		t.Errorf("the least is said to be %s: word %d, and %d of a wei less", least, word(least), word(less))
	}
}
