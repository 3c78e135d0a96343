package policy

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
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

func TestEscrowIsScreenedAtItsLoansPayout(t *testing.T) {
	l := plantest.ActiveEscrow(t)
	e, b := l.Record(), l.Payment()
	id := fmt.Sprint(e.Outflow)
	questions := []screened{
		{"out", ledger.Ethereum, "usdt.eth", plantest.Payee, "25000000000", id},
		{"in", ledger.Bitcoin, "btc", e.Address, "60000000", e.Counted[0].Outpoint},
		{"in", ledger.Bitcoin, "btc", e.Address, "40000000", e.Counted[1].Outpoint},
		{"out", ledger.Bitcoin, "btc", e.Contract.Terms.RefundAddress(), "100000000", id + "/refund"},
	}
	for _, refused := range append(questions, screened{}) {
		service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var got screened
			if err := json.NewDecoder(r.Body).Decode(&got); err != nil || !slices.Contains(questions, got) {
				t.Errorf("the service received %+v: %v", got, err)
			}
			_, _ = fmt.Fprintf(w, `{"allow":%t}`, got != refused)
		}))
		s := NewScreening(service.URL)
		for range 2 { // A partial verdict must not be remembered as a whole one.
			if why := s.AskPayouts(t.Context(), l.State, b); (why == "") != (refused == screened{}) {
				t.Errorf("the service refuses %+v, and the verdict is %q", refused, why)
			}
		}
		service.Close()
	}
}
