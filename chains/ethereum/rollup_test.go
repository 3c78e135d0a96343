package ethereum

import (
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/chaintest"
	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	rollupproxy "github.com/coffer-network/coffer/testnet/rollup"
)

const (
	network  = "base"
	finalLag = 20
)

// networkWorld is a world that is listed as a further EVM network.
type networkWorld struct {
	*world
	kind, url string
}

func (w *networkWorld) chain(t *testing.T) *Chain {
	t.Helper()
	cfg := w.cfg
	cfg.URL, cfg.Chain.Name, cfg.Chain.Kind, cfg.Assets = w.url, network, w.kind, slices.Clone(cfg.Assets)
	for i, a := range cfg.Assets {
		if a.Chain == "eth" {
			cfg.Assets[i].Chain, cfg.Assets[i].ID = network, strings.TrimSuffix(a.ID, ".eth")+".base"
		}
	}
	c, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func (w *networkWorld) Adapter(t *testing.T) chains.Chain { return w.chain(t) }

func (w *networkWorld) Deposit(t *testing.T) ledger.InflowFact {
	f := w.world.Deposit(t)
	f.Chain, f.Asset, f.ID = network, "usdt.base", "base:"+f.ID
	return f
}

func (w *networkWorld) Batch(t *testing.T) chaintest.Batch {
	b := w.world.Batch(t)
	b.Anchor.Name, b.Pays[0].Asset = "base:"+b.Anchor.Name, "usdt.base"
	return b
}

// rollupWorld is a networkWorld behind the testnet's proxy.
type rollupWorld struct {
	networkWorld
	proxy *rollupproxy.Proxy
}

var rollupKinds = []string{address.KindOP, address.KindNitro}

func newRollupWorld(t *testing.T, kind string, change ...func(*rollupproxy.Config)) *rollupWorld {
	t.Helper()
	w := newWorld(t)
	cfg := rollupproxy.Config{Mode: rollupproxy.Mode(kind), Node: w.cfg.URL, Fees: rollupproxy.DefaultFees(), FinalLag: finalLag, MaxLogRange: 100}
	for _, c := range change {
		c(&cfg)
	}
	proxy, err := rollupproxy.New(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(proxy)
	t.Cleanup(proxy.Close)
	t.Cleanup(server.Close)
	return &rollupWorld{networkWorld{w, kind, server.URL}, proxy}
}

func (w *rollupWorld) Replaces() bool { return w.kind == address.KindOP }

func (w *rollupWorld) Finalize(t *testing.T) { w.Mine(t, finalLag) }

func TestFurtherNetworkContract(t *testing.T) {
	series.LongTest(t, "repeats the suite of TestSimulated on other kinds of network")
	w := newWorld(t)
	chaintest.Run(t, &networkWorld{w, address.KindEVM, w.cfg.URL})
}

func TestRollupContract(t *testing.T) {
	series.LongTest(t, "repeats the suite of TestSimulated on other kinds of network")
	for _, kind := range rollupKinds {
		t.Run(kind, func(t *testing.T) {
			w := newRollupWorld(t, kind)
			t.Run("LateStart", func(t *testing.T) { chaintest.RunLateStart(t, w) })
			chaintest.Run(t, w)
		})
	}
}
