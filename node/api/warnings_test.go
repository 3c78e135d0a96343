package api_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// debtor owes 20,000 USDT against 1 BTC: the health factor is the price of BTC over 25,000.
func debtor(t *testing.T) (*world, string) {
	w := serve(t, apitest.NewWithKeys(t))
	id := w.borrower()
	if _, err := w.client.Borrow(w.ctx, w.wallet.SignerBTC(), id, client.Payout{Pool: "usdt.eth", Amount: "20000000000", To: payee}); err != nil {
		t.Fatal(err)
	}
	w.Settle()
	return w, id
}

func (w *world) bitcoinAt(usd uint64) {
	w.Tick(15 * time.Second)
	w.Prices(map[string]uint64{"btc": usd, "eth": 2_500, "usdt.eth": 1})
}

func TestHealthFramesFollowTheLevel(t *testing.T) {
	w, id := debtor(t)
	evaluate := api.HealthChanges("", id)
	for _, step := range []struct {
		usd  uint64
		want string
	}{
		{50_000, ""}, {37_000, "fell 1.5"}, {37_600, ""}, {37_400, ""}, {29_000, "fell 1.2"}, {25_500, "fell 1.05"},
		{24_500, "fell 1"}, {25_100, ""}, {33_000, "recovered 1.5"}, {50_000, "recovered 0"},
	} {
		w.bitcoinAt(step.usd)
		got := ""
		for _, f := range evaluate(w.View()) {
			got += fmt.Sprint(f.Change, " ", f.Level)
		}
		if got != step.want {
			t.Errorf("at %d USD: %q, want %q", step.usd, got, step.want)
		}
	}
}

func TestHealthFramesNameTheSideOfLiquidationPrices(t *testing.T) {
	w, id := debtor(t)
	prices := api.HealthChanges("3", id)(w.View())[0].LiquidationPrices
	if len(prices) != 2 || prices[0].Side != "below" || prices[1].Side != "above" {
		t.Errorf("%+v", prices)
	}
}

func TestHealthEvaluationsAreBoundedAndTakeTurns(t *testing.T) {
	w, _ := debtor(t)
	var ids []string
	for i := range 10 {
		ids = append(ids, fmt.Sprintf("%032x", i))
	}
	evaluate := api.HealthChanges("1.5", ids...)
	var counts []int
	for range 4 {
		counts = append(counts, len(evaluate(w.View())))
		w.Tick(time.Second)
	}
	if !slices.Equal(counts, []int{4, 4, 2, 0}) {
		t.Errorf("frames per tick: %v", counts)
	}
}

func TestAStreamReportsWhatHappenedBeforeItResumed(t *testing.T) {
	w, id := debtor(t)
	after := w.View().Height
	w.Stop("btc", ledger.FlagFrozen)
	w.Deposit(id, "btc", ledger.PurposeSupply, 50_000_000)
	w.bitcoinAt(29_000)
	var health client.HealthFrame
	var setAside []string
	done := errors.New("done")
	err := client.Watch(w.ctx, []*client.Client{w.client}, []string{"account:" + id}, after, func(f client.Frame) error {
		var x client.LedgerFrame
		switch f.Kind {
		case client.FrameHealth:
			return errors.Join(json.Unmarshal(f.Data, &health), done)
		case client.FrameLedger:
			if err := json.Unmarshal(f.Data, &x); err != nil {
				return err
			}
		}
		for _, e := range x.Events {
			if e.SetAside != "" {
				setAside = append(setAside, e.Amount+" "+e.SetAside)
			}
		}
		return nil
	})
	if !errors.Is(err, done) || health.Account != id || health.Change != client.HealthInitial || health.Level != 12_000 ||
		*health.HealthFactorShown != "1.16" || len(health.LiquidationPrices) == 0 {
		t.Errorf("%+v: %v", health, err)
	}
	if !slices.Equal(setAside, []string{"50000000 FROZEN"}) {
		t.Errorf("set aside: %v", setAside)
	}
	status, h, p := w.get("/v1/accounts/" + id + "/events?levels=0.5")
	w.problem(status, h, p, 400, "MALFORMED")
}

// A level is posted until it is accepted, is not posted again after a restart, and a recovery
// during the restart is not lost.
func TestHookPostsHealthLevels(t *testing.T) {
	t.Parallel()
	w, id := debtor(t)
	var calls atomic.Int32
	program := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, _ *http.Request) {
		if calls.Add(1) == 1 {
			rw.WriteHeader(http.StatusBadGateway)
		}
	}))
	defer program.Close()
	h := client.Hook{
		Nodes: []*client.Client{w.client}, Topics: []string{"account:" + id}, To: program.URL, Levels: client.Levels{13_000},
		Secret: "0123456789abcdef", State: filepath.Join(t.TempDir(), "state"),
	}
	for _, step := range []struct {
		usd  uint64
		want string
	}{{30_000, "health fell 1.3"}, {50_000, "health recovered 0"}} {
		w.bitcoinAt(step.usd)
		ctx, cancel := context.WithCancel(w.ctx)
		var got struct {
			Type string
			Data client.HealthFrame
		}
		h.Told = func(_ string, body []byte, err error) {
			if err == nil && json.Unmarshal(body, &got) == nil {
				cancel()
			}
		}
		err := h.Run(ctx)
		cancel()
		if text := fmt.Sprint(got.Type, " ", got.Data.Change, " ", got.Data.Level); text != step.want {
			t.Fatalf("posted %q, want %q: %v", text, step.want, err)
		}
	}
}
