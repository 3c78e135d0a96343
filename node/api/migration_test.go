package api_test

import (
	"net/http"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

func TestOnlyTheNodeItselfIsServedBeforeAMigration(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t, func(g *ledger.Genesis) { g.Version = ledger.NewestRules - 2 }))
	if st, err := w.client.Status(w.ctx); err != nil || st.Rules.InForce != ledger.NewestRules-2 {
		t.Fatalf("the status: %+v, %v", st, err)
	}
	if _, err := w.client.Cluster(w.ctx); !client.IsCode(err, "UNAVAILABLE") {
		t.Errorf("a read of the ledger: %v", err)
	}
	if status, _, body := w.post("/v1/requests", map[string]any{}); status != http.StatusServiceUnavailable {
		t.Errorf("a request gets status %d: %v", status, body)
	}
	w.Upgrade(ledger.NewestRules)
	if _, err := w.client.Cluster(w.ctx); err != nil {
		t.Errorf("after the migration: %v", err)
	}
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
