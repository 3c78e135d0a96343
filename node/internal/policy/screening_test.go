package policy

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

func TestVerdictsOnCountedDepositsAreForgotten(t *testing.T) {
	s := NewScreening("http://127.0.0.1:1")
	for i := range 2 * spareVerdicts {
		s.in[fmt.Sprint(i)] = true
	}
	s.AskInflows(t.Context(), []ledger.InflowFact{{ID: "7"}})
	if allowed := s.AllowedInflows(); len(allowed) != 1 || !allowed["7"] {
		t.Errorf("%d verdicts are kept, want only that of the pending deposit", len(allowed))
	}
}

func TestTheRecipientOfAReturnIsScreened(t *testing.T) {
	c, wallet := plantest.RunningRollup(t), plantest.WalletOf(t, 1)
	b := c.Return(wallet, c.SupplyOnRollup(wallet))
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var got screened
		want := screened{"out", plantest.Rollup, "erc20:" + plantest.UnlistedToken, plantest.Payee, "777", fmt.Sprint(b.Outflows[0])}
		if err := json.NewDecoder(r.Body).Decode(&got); err != nil || got != want {
			t.Errorf("the service received %+v, want %+v: %v", got, want, err)
		}
		_, _ = fmt.Fprint(w, `{"allow":false,"reason":"sanctioned"}`)
	}))
	defer service.Close()
	if why := NewScreening(service.URL).AskPayouts(t.Context(), c.State, b); why != "screening refuses: sanctioned" {
		t.Errorf("the verdict is %q", why)
	}
}
