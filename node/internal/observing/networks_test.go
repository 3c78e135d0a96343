package observing

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"path"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/internal/config"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

func TestAnUnreadChainGetsNoFeeReports(t *testing.T) {
	n := NewObserver(workertest.At(nil), "", nil)
	n.noteChain(plantest.Rollup, 1, chains.Observations{Fee: &plantest.RollupFee}, nil)
	if n.noteChain(plantest.Rollup, 1, chains.Observations{}, chains.ErrTransport); n.Picture(plantest.Rollup).Fee == nil {
		t.Error("one failure ended the reports")
	}
	n.status[plantest.Rollup] = api.ChainStatus{Read: time.Now().Add(-2 * blindAfter)}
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

// countedBalances is a chain whose custody balance is the number of queries so far.
type countedBalances struct {
	chains.Chain
	queries uint64
	err     error
}

func (c *countedBalances) Custody(context.Context, chains.View, chains.Cursor, chains.Ask) (chains.Held, error) {
	c.queries++
	return chains.Held{Amount: fixed.New(c.queries)}, c.err
}

func TestARollupsBalanceIsReadOnceForEachQuestion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		endpoint := &countedBalances{}
		c, view, ask := finalBalances{endpoint, map[string]finalBalance{}}, chains.View{}, chains.Ask{Asset: "a"}
		for i, change := range []func(){
			func() {},
			func() { ask.Height++ },
			func() { ask.At = []string{"deposit"} },
			func() { ask.Apart = "gas" },
			func() { ask.Asset = "b" },
			func() { view.Vaults = []string{"new"} },
			func() { time.Sleep(balanceKeptFor) },
			func() { ask.Height, endpoint.err = 2, chains.ErrNoBalance },
			func() { endpoint.err = nil; time.Sleep(failureKeptFor) },
		} {
			change()
			for range 2 {
				if held, err := c.Custody(t.Context(), view, nil, ask); held.Amount != fixed.New(uint64(i+1)) || !errors.Is(err, endpoint.err) {
					t.Fatalf("change %d: the answer is that of query %s: %v", i, held.Amount, err)
				}
			}
		}
	})
}
