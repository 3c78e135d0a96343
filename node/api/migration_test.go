package api_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

func TestOnlyTheNodeItselfIsServedBeforeAMigration(t *testing.T) {
	c := apitest.NewWithKeys(t, func(g *ledger.Genesis) { g.Version = ledger.NewestRules - 2 })
	handler := api.New(c, api.Config{})
	want := func(method, path string, status int) {
		t.Helper()
		w := httptest.NewRecorder()
		if handler.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), method, path, nil)); w.Code != status {
			t.Errorf("%s %s: status %d, want %d: %s", method, path, w.Code, status, w.Body)
		}
	}
	want(http.MethodGet, "/v1/status", http.StatusOK)
	want(http.MethodGet, "/v1/log?from=1", http.StatusNotFound) // This server has no archive.
	want(http.MethodGet, "/v1/cluster", http.StatusServiceUnavailable)
	want(http.MethodPost, "/v1/requests", http.StatusServiceUnavailable)
	c.Upgrade(ledger.NewestRules)
	want(http.MethodGet, "/v1/cluster", http.StatusOK)
}

func TestTheStatusAnnouncesALowerMaximumRate(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t, func(g *ledger.Genesis) {
		g.Version = ledger.NewestRules - 1
		for i := range g.Pools {
			p := &g.Pools[i]
			p.Base, p.Opt, p.S1, p.S2 = 200, 9200, 700, 30_000
		}
	}))
	changes := func() []client.RateChange {
		st, err := w.client.Status(w.ctx)
		if err != nil {
			t.Fatal(err)
		}
		return st.Rules.RateChanges
	}
	if got, want := changes(), (client.RateChange{Pool: "usdt.eth", FromBps: 30_900, ToBps: 3600}); len(got) != 1 || got[0] != want {
		t.Errorf("before the upgrade: %+v, want %+v", got, want)
	}
	w.Upgrade(ledger.NewestRules)
	if got := changes(); len(got) > 0 {
		t.Errorf("after the upgrade: %+v", got)
	}
}
