package observing

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/node/policy"
)

// A chain view is sorted by ID, which a sender can choose, and dust stays uncounted while it lacks confirmations.
func TestDustDoesNotDelayScreening(t *testing.T) {
	const dust = 300
	c := plantest.Running(t)
	id := c.Open(plantest.WalletOf(t, 1))
	var o chains.Observations
	for i := range dust {
		f := c.Inflow(id, "btc", "294", "block")
		f.ID = fmt.Sprintf("%064x:%d", 0, i)
		o.Inflows = append(o.Inflows, chains.Seen{Fact: f, Depth: 1})
	}
	deposit := c.Inflow(id, "btc", "100000000", "block")
	o.Inflows = append(o.Inflows, chains.Seen{Fact: deposit, Depth: 24})
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(`{"allow":true}`)) }))
	defer service.Close()
	n, by := NewObserver(workertest.At(c.State), "", nil), policy.NewScreening(service.URL)
	n.seen[ledger.Bitcoin] = o

	by.AskInflows(t.Context(), n.uncountedDeposits())
	if allowed := by.AllowedInflows(); !allowed[deposit.ID] || len(allowed) > dust {
		t.Errorf("the first round has screened %d deposits, and the large one: %t", len(allowed), allowed[deposit.ID])
	}
	by.AskInflows(t.Context(), n.uncountedDeposits())
	if n := len(by.AllowedInflows()); n != dust+1 {
		t.Errorf("two rounds have screened %d deposits", n)
	}
}
