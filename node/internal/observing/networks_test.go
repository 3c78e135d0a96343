package observing

import (
	"context"
	"net/http"
	"net/http/httptest"
	"path"
	"sync"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

func TestAnUnreadChainGetsNoFeeReports(t *testing.T) {
	n := NewObserver(workertest.At(nil), "", nil)
	n.noteChain(plantest.Rollup, 1, chains.Observations{Fee: &plantest.RollupFee}, nil)
	if n.noteChain(plantest.Rollup, 1, chains.Observations{}, chains.ErrTransport); n.Picture(plantest.Rollup).Fee == nil {
		t.Error("one failure ended the reports")
	}
	n.status[plantest.Rollup] = client.LocalChain{Read: time.Now().Add(-2 * blindAfter)}
	if n.noteChain(plantest.Rollup, 1, chains.Observations{}, chains.ErrTransport); n.Picture(plantest.Rollup).Fee != nil {
		t.Error("the old fee is still reported")
	}
}

func TestEtherOnARollupLeansOnItsOwnRecord(t *testing.T) {
	c := plantest.RunningRollup(t)
	at := c.SupplyOnRollup(plantest.WalletOf(t, 1))
	for chain, want := range map[string]string{plantest.Rollup: "2000000000000000000", ledger.Ethereum: "3000000000000000000"} {
		in := chains.Seen{Fact: ledger.InflowFact{Chain: chain, ID: ledger.NativeIDOn(chain, at, 200), Address: at, Height: 200, Amount: fixed.New(3e18)}}
		if got := sighting(c.State, in).Amount; got != want {
			t.Errorf("%s: %s wei are shown as new, want %s", chain, got, want)
		}
		if len(leaning(chain, chains.Observations{Inflows: []chains.Seen{in}})) != 1 {
			t.Errorf("%s: a ledger that lags could attest the deposit", chain)
		}
	}
}

func TestEachPriceSymbolIsFetchedOnce(t *testing.T) {
	var mu sync.Mutex
	requests := map[string]int{}
	prices := market(t, time.Now()).Config.Handler
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		requests[path.Base(r.URL.Path)]++
		prices.ServeHTTP(w, r)
	}))
	defer server.Close()
	v := plantest.New(t, plantest.WithRollup).State
	oracle := NewOracle(workertest.At(v))
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		oracle.Run(ctx, config.Config{Prices: []string{server.URL + "/49990/{asset}", server.URL + "/50000/{asset}", server.URL + "/50010/{asset}"}})
	})
	workertest.Await(t, "a price of every asset", func() bool { return len(oracle.Prices()) == len(v.Assets) })
	stop()
	running.Wait()
	mu.Lock()
	defer mu.Unlock()
	if len(requests) != 3 || requests["ETH"] > requests["BTC"] || requests["USDT"] > requests["BTC"] {
		t.Errorf("the requests by symbol are %v", requests)
	}
}
