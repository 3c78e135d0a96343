package api_test

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// postControl posts to a member's control socket. It returns the answer, or else the problem's text.
func postControl[T any](t *testing.T, control http.Handler, path string, in any) (out T, problem string) {
	t.Helper()
	body := bytes.NewReader(check(json.Marshal(in))(t))
	r, answer := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "http://localhost"+path, body), httptest.NewRecorder()
	r.Header.Set("Content-Type", "application/json")
	control.ServeHTTP(answer, r)
	if answer.Code != http.StatusOK {
		return out, answer.Body.String()
	}
	if err := json.Unmarshal(answer.Body.Bytes(), &out); err != nil {
		t.Fatal(err)
	}
	return out, ""
}

func TestHaltVotesAddUp(t *testing.T) {
	c := apitest.NewWithKeys(t)
	var hashes []string
	for i, reason := range []string{"theft seen", "unplanned spend", "stop now"} {
		halt := client.Vote{Yes: true, Proposal: &client.Proposal{Kind: "stop", Flag: "halt", Text: reason}}
		said, problem := postControl[client.Said](t, api.NewControl(c.Member(i), api.Config{}), "/vote", halt)
		if problem != "" || said.Outcome.Merged != (i > 0) || (said.Outcome.Decided != nil) != (i == 2) {
			t.Fatalf("vote %d: %+v %s", i, said.Outcome, problem)
		}
		hashes = append(hashes, said.Hash)
	}
	if c.View().HaltCause("") == "" || len(slices.Compact(hashes)) != 1 {
		t.Errorf("halt %q, proposals %v", c.View().HaltCause(""), hashes)
	}
}

func TestValuesWithUnits(t *testing.T) {
	control := api.NewControl(apitest.NewWithKeys(t).Member(0), api.Config{})
	for _, c := range []struct{ pool, name, typed, value, shown string }{
		{"btc", "cap_day", "5", "5", "no cap → 0.00000005 BTC"},
		{"btc", "cap_day", "5 BTC", "500000000", " BTC"},
		{"btc", "cap_day", "0,5btc", "50000000", " BTC"},
		{"usdt.eth", "supply_cap", "1,000,000 USDT", "1000000000000", "→ 1,000,000.00 USDT"},
		{"btc", "bonus", "10600", "10600", "→ 6%"},
		{"btc", "max_rate", "123 sat/vB", "123000", " sat/vB"},
		{"eth", "max_rate", "777 gwei", "777000000000", " gwei"},
		{"", "min_coin", "7000 sats", "7000", "→ 0.00007 BTC"},
		{"", "price_max_age", "3 min", "180", "2 minutes → 3 minutes"},
		{"", "presence_millis", "61s", "61000", "→ 61 seconds"},
		{"", "target_hf", "1.07", "1070000000000000000", "→ 1.07"},

		{"btc", "cap_day", "5.0", "", "has no unit"},
		{"btc", "cap_day", "5 USDT", "", "enter the amount in BTC"},
		{"btc", "cap_day", "0 BTC", "", "means no cap"},
		{"btc", "cap_day", "none", "", "has this value already"},
		{"btc", "lt", "60", "", "exceeds the liquidation threshold"},
		{"doge", "cap_day", "5 DOGE", "", "UNKNOWN_POOL"},
		{"", "ltv", "6000", "", "needs the pool's name"},
		{"", "price_max_age", "1500ms", "", "whole number of seconds"},
	} {
		in := client.Changes{Changes: []client.Setting{{Pool: c.pool, Name: c.name, Value: c.typed}}}
		preview, shown := postControl[client.ChangesPreview](t, control, "/vote/preview", in)
		value := ""
		if shown == "" {
			value, shown = preview.Changes[0].Value, preview.Effects[0]
		}
		if value != c.value || !strings.Contains(shown, c.shown) {
			t.Errorf("%s=%s: value %q, %s", c.name, c.typed, value, shown)
		}
	}
}

func TestEveryNumericSettingHasAUnit(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	votes := check(w.client.Votes(w.ctx))(t)
	for i, s := range votes.Settings {
		if votes.SettingsShown[i] == s.Value && !slices.Contains([]string{"0", "true", "false"}, s.Value) && s.Name != "sweep_multiple" && s.Name != "custodian_fee_pool" {
			t.Errorf("%s %s is shown as %s", s.Pool, s.Name, s.Value)
		}
	}
}

func TestNodeRefusesAListingThatMovesWallets(t *testing.T) {
	c := apitest.NewWithKeys(t, func(g *ledger.Genesis) { g.Wallets = []string{"icp:first", "icp:second"} })
	for id, refused := range map[string]bool{"icp:first": false, "icp:second": true} {
		add := &client.Addition{Chain: map[string]any{"Name": "icp", "CAIP2": id, "MinRate": 1, "MaxRate": 1}}
		vote := client.Vote{Yes: true, Proposal: &client.Proposal{Kind: "chain", Text: "test", Add: add}}
		_, problem := postControl[client.Said](t, api.NewControl(c.Member(0), api.Config{}), "/vote", vote)
		if refused && !strings.Contains(problem, "another account") || !refused && problem != "" {
			t.Errorf("%s: %q", id, problem)
		}
	}
}
