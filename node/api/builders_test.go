package api_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// An empty page for a mistyped cursor looks like the end of the list.
func TestACursorThatNeverWasIsRefused(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	id := w.borrower()
	for range 2 {
		w.Deposit(id, "btc", ledger.PurposeSupply, 20_000)
		if _, err := w.client.Borrow(w.ctx, w.wallet.SignerBTC(), id, client.Payout{Pool: "usdt.eth", Amount: "7000000000", To: payee}); err != nil {
			t.Fatal(err)
		}
	}
	pruned := strings.Repeat("ab", 32) + ":0"
	for list, gone := range map[string]string{"inflows": pruned, "activities": "inflow:" + pruned, "outflows": "999", "history": "999-1"} {
		path := "/v1/accounts/" + id + "/" + list + "?limit=1&cursor="
		status, h, p := w.get(path + "zzz")
		w.problem(status, h, p, http.StatusBadRequest, "MALFORMED")
		if status, _, _ := w.get(path + gone); status != http.StatusOK {
			t.Errorf("%s behind one that was pruned: %d", list, status)
		}
		_, _, first := w.get(strings.TrimSuffix(path, "&cursor="))
		next, _ := first["next"].(string)
		if status, _, _ := w.get(path + next); next == "" || status != http.StatusOK {
			t.Errorf("%s goes on at %q: %d", list, next, status)
		}
	}
}

// A node that simulated the payment would blame the payee for the pool's lack of funds.
func TestAFeeIsSaidForMoreThanThePoolHas(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	w.Penniless = true
	for _, units := range []string{"", "1000000000000000"} {
		if q, err := w.client.PayoutFee(w.ctx, "usdt.eth", payee, units); err != nil || q.Suggested == "" {
			t.Errorf("%q: %+v, %v", units, q, err)
		}
	}
}

// A caller that does not want to wait gets the URL of the result.
func TestARequestIsTakenWithoutWaiting(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	by := w.wallet.SignerBTC()
	text := w.text(address.Command{Action: address.ActionOpenAccount, Signer: by.ID()})
	sig, err := by.Sign(text)
	if err != nil {
		t.Fatal(err)
	}
	release := w.Stall()
	status, h, a := w.post("/v1/requests?wait=0s", client.Submission{Text: text, Signed: client.Signed{Scheme: by.Scheme(), Signature: sig}})
	if status != http.StatusAccepted || a["phase"] != "pending" {
		t.Fatalf("%d %v", status, a)
	}
	release()
	if status, _, a = w.get(h.Get("Location") + "&wait=20s"); status != http.StatusOK || a["phase"] != "applied" || a["code"] != "OK" {
		t.Errorf("%d %v", status, a)
	}
	other := w.text(address.Command{Action: address.ActionCancel, Signer: by.ID()})
	status, h, a = w.post("/v1/requests?wait=0s", client.Submission{Text: other, Signed: client.Signed{Scheme: by.Scheme(), Signature: sig}})
	w.problem(status, h, a, http.StatusUnauthorized, "BAD_SIGNATURE")
}

// Users call the asset "USDT". A wallet must never be shown an amount without decimals and symbol.
func TestAPoolMayBeNamedByItsSymbol(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	w.borrower()
	ask := client.RenderRequest{Action: "Borrow", Amount: "10000000", Pool: "usdt.eth", To: "eip155:1337:" + payee, MaxFee: "5000000", Signer: w.wallet.SignerBTC().ID().String()}
	status, _, want := w.post("/v1/requests/render", ask)
	if text, _ := want["text"].(string); status != http.StatusOK || !strings.Contains(text, "Amount: 10.000000 USDT\n") {
		t.Fatalf("%d %v", status, want)
	}
	ask.Pool = "USDT"
	if _, _, got := w.post("/v1/requests/render", ask); got["text"] != want["text"] {
		t.Errorf("by its symbol: %v", got)
	}
	ask.Pool = "dollars"
	status, h, p := w.post("/v1/requests/render", ask)
	w.problem(status, h, p, http.StatusNotFound, "UNKNOWN_POOL")
}

// overtaken applies a second command before the answer to the first is written.
type overtaken struct {
	*apitest.Cluster
	by []byte
}

func (o overtaken) Submit(ctx context.Context, command []byte) (api.Outcome, error) {
	first, err := o.Cluster.Submit(ctx, command)
	if err == nil {
		_, err = o.Cluster.Submit(ctx, o.by)
	}
	return first, err
}

// The second of two concurrent requests may arrive first. If it would be accepted by the time that its rejection is
// reported, the response says so.
func TestARequestThatCameTooEarlyMayComeAgain(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	w.borrower()
	by := w.wallet.SignerBTC()
	first := w.text(address.Command{Action: address.ActionCancel, Signer: by.ID()})
	second := strings.Replace(first, "Nonce: 1\n", "Nonce: 2\n", 1)
	sign := func(text string) string {
		sig, err := by.Sign(text)
		if err != nil || !strings.Contains(second, "Nonce: 2\n") {
			t.Fatal(text, err)
		}
		return sig
	}
	a := ledger.Marshal(ledger.Command{Intent: &ledger.Intent{Scheme: by.Scheme(), Text: first, Signature: sign(first)}})
	s := httptest.NewServer(api.New(overtaken{w.Cluster, a}, api.Config{History: w.History()}))
	defer s.Close()
	body := client.Submission{Text: second, Signed: client.Signed{Scheme: by.Scheme(), Signature: sign(second)}}
	direct := w.url
	w.url = s.URL
	status, h, p := w.post("/v1/requests", body)
	w.problem(status, h, p, http.StatusConflict, "BAD_NONCE")
	if p["retryable"] != true {
		t.Errorf("%v", p)
	}
	w.url = direct
	if status, _, p = w.post("/v1/requests", body); status != http.StatusOK {
		t.Errorf("again: %d %v", status, p)
	}
}

// The names and values of the first release remain, and their newer alternatives agree with them.
func TestBetterNamesStandBesideTheOldOnes(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	id := w.borrower()
	r, err := w.client.Borrow(w.ctx, w.wallet.SignerBTC(), id, client.Payout{Pool: "usdt.eth", Amount: "7000000000", To: payee})
	if err != nil {
		t.Fatal(err)
	}
	_, _, why := w.get("/v1/outflows/" + strconv.FormatUint(r.Outflow, 10) + "/why")
	if list, _ := why["waitingFor"].([]any); len(list) == 0 || !reflect.DeepEqual(why["waitingFor"], why["waiting_for"]) || !reflect.DeepEqual(why["passedOver"], why["passed_over"]) {
		t.Errorf("%v", why)
	}
	_, _, pool := w.get("/v1/pools/btc")
	if pool["liquidationBonusBps"] != 10500. || pool["bonusBps"] != 500. {
		t.Errorf("bonus %v, as a factor %v", pool["bonusBps"], pool["liquidationBonusBps"])
	}
}

// The API accepts calls as shells, editors and HTTP libraries alter them. It explains a rejection without quoting the
// whole body.
func TestCallsAsLibrariesMakeThem(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	id, wallet := w.borrower(), w.wallet.SignerBTC().ID()
	signer := wallet.String()
	borrow := `{"action":"borrow","signer":"` + signer + `","pool":"usdt.eth","amount":"20000000","to":"` + payee + `"}`
	for _, tc := range []struct {
		name, method, path, kind, body string
		status                         int
		want                           string
	}{
		{"a slash at the end", "GET", "/v1/pools/", "", "", 200, `"id":"btc"`},
		{"a pool by its symbol", "GET", "/v1/pools/USDT", "", "", 200, `"id":"usdt.eth"`},
		{"an account by its wallet", "GET", "/v1/accounts/" + wallet.Address + "/inflows", "", "", 200, `"inflows":[{`},
		{"an account by its CAIP-10 wallet", "GET", "/v1/accounts/" + signer, "", "", 200, `"id":"` + id + `"`},
		{"the events of a wallet's account", "GET", "/v1/events?topics=account:" + wallet.Address + ",nonsense", "", "", 400, `unknown topic \"nonsense\"`},
		{"a list as generators write it", "GET", "/v1/events?topics=markets&topics=nonsense", "", "", 400, `unknown topic \"nonsense\"`},
		{"seconds without a unit", "GET", "/v1/pools?wait=5", "", "", 200, `"id":"btc"`},
		{"curl -d", "POST", "/v1/requests/render", "application/x-www-form-urlencoded", borrow, 200, "Action: Borrow"},
		{"no kind of body", "POST", "/v1/requests/render", "", borrow, 200, "Action: Borrow"},
		{"a byte-order mark", "POST", "/v1/requests/render", "application/json", "\ufeff" + borrow, 200, "Action: Borrow"},
		{"another method", "PUT", "/v1/pools", "", "", 405, "accepts GET, not PUT"},
		{"a number for an amount", "POST", "/v1/requests/render", "", strings.Replace(borrow, `"20000000"`, "20000000", 1), 400, "expected string (body.amount: 20000000)"},
		{"an unknown field", "POST", "/v1/requests/render", "", `{"foo":1,` + borrow[1:], 400, "unexpected property (body.foo)"},
		{"no JSON", "POST", "/v1/requests/render", "", "action=borrow&secret=x", 400, "(body)"},
	} {
		r, err := http.NewRequestWithContext(w.ctx, tc.method, w.url+tc.path, strings.NewReader(tc.body))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Content-Type", tc.kind)
		answer, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(answer.Body)
		answer.Body.Close()
		if err != nil || answer.StatusCode != tc.status || !strings.Contains(string(body), tc.want) || strings.Contains(string(body), "secret") {
			t.Errorf("%s: %d %s %v, want %d with %q", tc.name, answer.StatusCode, body, err, tc.status, tc.want)
		}
		if strings.Contains(string(body), "Max fee: 0.000000 USDT") {
			t.Errorf("%s: the text will be refused for its fee: %s", tc.name, body)
		}
	}
}
