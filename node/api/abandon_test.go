package api_test

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// propose submits a proposal on the first member's control socket, and returns the answer.
func (w *world) propose(t *testing.T, p client.Proposal) *httptest.ResponseRecorder {
	t.Helper()
	body, err := json.Marshal(client.Vote{Yes: true, Proposal: &p})
	if err != nil {
		t.Fatal(err)
	}
	r, answer := httptest.NewRequestWithContext(w.ctx, http.MethodPost, "http://localhost/vote", bytes.NewReader(body)), httptest.NewRecorder()
	r.Header.Set("Content-Type", "application/json")
	api.NewControl(w.Member(0), api.Config{}).ServeHTTP(answer, r)
	return answer
}

func TestAbandonTakesTheVaultAsPeopleTypeIt(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t, func(*ledger.Genesis) {}))
	old, _ := w.View().Vault(ledger.Ethereum, address.RoleHot)
	w.Quench()
	w.Rekey()
	newest, _ := w.View().Vault(ledger.Ethereum, address.RoleHot)

	answer := w.propose(t, client.Proposal{Kind: "abandon", Text: "theft", Address: newest.Address})
	if answer.Code == http.StatusOK || !strings.Contains(answer.Body.String(), old.Address) {
		t.Errorf("the refusal does not name the retired vault: %d %s", answer.Code, answer.Body)
	}
	if answer = w.propose(t, client.Proposal{Kind: "abandon", Text: "theft", Address: " " + strings.ToLower(old.Address)}); answer.Code != http.StatusOK {
		t.Fatalf("%d %s", answer.Code, answer.Body)
	}
	votes, err := w.client.Votes(w.ctx)
	if err != nil || len(votes.Proposals) != 1 || !strings.Contains(votes.Proposals[0].Effects[0], old.Address) {
		t.Errorf("%+v, %v", votes, err)
	}
}
