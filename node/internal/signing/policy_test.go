package signing

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/node/policy"
)

// An operator's limits are stricter than the ledger's. A node that reaches one does not sign, and gives the reason.
func TestLocalLimits(t *testing.T) {
	c, _ := plantest.Paying(t)
	n := approverOf(t, c, 0)
	j := plan.Signing(c.State, n.Self())[0]
	for _, l := range []policy.Limit{{Asset: "btc", Single: "39999999"}, {Asset: "btc", Hour: "39999999"}, {Asset: "btc", Day: "39999999"}} {
		n.rules = operatorRules(nil, l)
		why := n.refuses(t.Context(), c.State, j)
		if !strings.Contains(why, "local limit: 40000000 btc") {
			t.Errorf("signed with %v: %q", l, why)
		}
	}
	refusals := func() []plan.Statement {
		return slices.DeleteFunc(plan.Attestations(c.State, plan.World{Self: n.Self(), Refusals: n.Refusals(c.State)}), func(s plan.Statement) bool { return s.Kind != ledger.KindRefusal })
	}
	said := refusals()
	if len(said) != 1 {
		t.Fatalf("said %+v", said)
	}
	c.Say(0, ledger.KindRefusal, said[0].Body)
	if said := refusals(); len(said) != 0 {
		t.Errorf("said again: %+v", said)
	}
	n.rules = operatorRules(nil, []policy.Limit{{Asset: "btc", Single: "40000000", Hour: "40000000", Day: "40000000"}, {Asset: "usdt.eth", Single: "1", Hour: "1", Day: "1"}}...)
	if why := n.refuses(t.Context(), c.State, j); why != "" || len(n.refusals) != 0 {
		t.Errorf("refused: %q, %v", why, n.refusals)
	}
}

// Row 50 of the fault table: the screening service is down. The node neither attests the deposit nor signs the
// payout, and gives the reason. Both proceed once the service responds.
func TestFault50_ScreeningDown(t *testing.T) {
	c, b := plantest.Paying(t)
	n := approverOf(t, c, 0)
	j := plan.Signing(c.State, n.Self())[0]
	type question struct{ Direction, Address, Amount string }
	var mu sync.Mutex // over both
	mode := "down"
	var asked []question
	set := func(m string) {
		mu.Lock()
		defer mu.Unlock()
		mode = m
	}
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var q question
		if err := json.NewDecoder(r.Body).Decode(&q); err != nil {
			t.Error(err)
		}
		mu.Lock()
		asked = append(asked, q)
		now := mode
		mu.Unlock()
		switch now {
		case "down":
			w.WriteHeader(http.StatusServiceUnavailable)
		case "mute":
			<-r.Context().Done() // until the node gives up
		case "deny":
			_, _ = w.Write([]byte(`{"allow":false,"reason":"listed"}`))
		case "allow":
			_, _ = w.Write([]byte(`{"allow":true}`))
		}
	}))
	defer service.Close()
	screening := policy.NewScreening(service.URL)
	n.rules = operatorRules(screening)
	holder := c.Open(plantest.WalletOf(t, 5))
	f := c.Inflow(holder, "btc", "70000000", "block-9")
	attests := func() bool {
		screening.AskInflows(context.Background(), []ledger.InflowFact{f})
		o := chains.Observations{Inflows: []chains.Seen{{Fact: f, Depth: 100}}}
		w := plan.World{Self: n.Self(), Seen: map[string]chains.Observations{"btc": o}, Screened: screening.AllowedInflows()}
		for _, s := range plan.Attestations(c.State, w) {
			if s.Kind == ledger.KindInflow {
				return true
			}
		}
		return false
	}
	for _, tc := range []struct{ mode, why string }{{"down", "screening answers 503"}, {"mute", "screening does not answer"}, {"deny", "screening refuses: listed"}} {
		set(tc.mode)
		if attests() {
			t.Errorf("%s: attested without a verdict", tc.mode)
		}
		if why := n.refuses(t.Context(), c.State, j); why != tc.why {
			t.Errorf("%s: signed without one, or %q", tc.mode, why)
		}
		if n.refusals[j.Key()].Reason != tc.why {
			t.Errorf("%s: %+v is said", tc.mode, n.refusals)
		}
	}
	set("allow")
	if !attests() || n.refuses(t.Context(), c.State, j) != "" {
		t.Error("it answers, and the deposit or the payout still waits")
	}
	set("down")
	if !attests() || n.refuses(t.Context(), c.State, j) != "" {
		t.Error("a verdict was forgotten")
	}
	mu.Lock()
	q := asked[len(asked)-1]
	mu.Unlock()
	if o, _ := c.State.Outflows.Get(b.Outflows[0]); q.Direction != "out" || q.Address != o.To || q.Amount != "40000000" {
		t.Errorf("asked about %+v", q)
	}
	n.rules = operatorRules(nil)
	if !attestsWithout(c, n, f) || n.refuses(t.Context(), c.State, j) != "" {
		t.Error("without screening something is held up")
	}
}

func attestsWithout(c *plantest.Cluster, n *Approver, f ledger.InflowFact) bool {
	var none *policy.Screening
	o := chains.Observations{Inflows: []chains.Seen{{Fact: f, Depth: 100}}}
	for _, s := range plan.Attestations(c.State, plan.World{Self: n.Self(), Seen: map[string]chains.Observations{"btc": o}, Screened: none.AllowedInflows()}) {
		if s.Kind == ledger.KindInflow {
			return true
		}
	}
	return false
}
