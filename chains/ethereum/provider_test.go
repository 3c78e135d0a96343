package ethereum

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// provider is a hosted endpoint whose answers a test can replace.
type provider struct {
	rented
	// replace returns the "result" or "error" member for a call, or "" to leave the request alone.
	replace func(method string) string
	// throttle reports whether a request is answered with HTTP 429.
	throttle func(body []byte) bool
}

func (p *provider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	if p.throttle != nil && p.throttle(body) {
		w.Header().Set("Retry-After", "0")
		http.Error(w, `{"error":{"code":3,"message":"execution reverted"}}`, http.StatusTooManyRequests)
		return
	}
	var calls []struct {
		ID     json.RawMessage
		Method string
	}
	_ = json.Unmarshal([]byte("["+strings.Trim(string(body), "[]\n")+"]"), &calls)
	if p.replace == nil || p.replace(calls[0].Method) == "" {
		r.Body = io.NopCloser(bytes.NewReader(body))
		p.rented.ServeHTTP(w, r)
		return
	}
	var answers []string
	for _, c := range calls {
		answers = append(answers, fmt.Sprintf(`{"jsonrpc":"2.0","id":%s,%s}`, c.ID, p.replace(c.Method)))
	}
	text := strings.Join(answers, ",")
	if body[0] == '[' {
		text = "[" + text + "]"
	}
	_, _ = io.WriteString(w, text)
}

// newProvider returns an endpoint, an adapter that starts the given number of blocks below its head,
// and a view with the given number of addresses.
func newProvider(t *testing.T, blocks uint64, addresses int) (*provider, *Chain, chains.View) {
	t.Helper()
	p := &provider{}
	newRented(t, &p.rented)
	srv := httptest.NewServer(p)
	t.Cleanup(srv.Close)
	c, err := New(Config{URL: srv.URL, Chain: ledger.ChainParam{Name: "eth", CAIP2: "eip155:1", Start: before - blocks}, Assets: []ledger.AssetParam{
		{ID: "eth", Chain: "eth"}, {ID: "usdt.eth", Chain: "eth", Token: "0xdAC17F958D2ee523a2206206994597C13D831ec7"},
	}})
	if err != nil {
		t.Fatal(err)
	}
	list := chains.Watch(nil)
	for n := range addresses {
		list.Add(address.EthereumAddress([20]byte{9, byte(n >> 8), byte(n)}), 0)
	}
	return p, c, chains.View{Watched: list, Vaults: []string{address.EthereumAddress([20]byte{9})}}
}

func TestUnknownBalanceIsNotZero(t *testing.T) {
	p, c, v := newProvider(t, 3, 1)
	o, cur, err := c.Watch(t.Context(), v, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, answer := range []string{`"result":null`, `"result":"0x"`, `"result":""`, `"error":{"code":-32000,"message":"missing trie node"}`} {
		p.replace = func(string) string { return answer }
		for _, asset := range []string{"eth", "usdt.eth"} {
			if h, err := c.Custody(t.Context(), v, cur, chains.Ask{Asset: asset, Height: o.Head.Height}); err == nil {
				t.Errorf("%s: custody of %s is %s", answer, asset, h.Amount)
			}
		}
		if wei, err := c.balances(t.Context(), v.Vaults, o.Head.Hash); err == nil {
			t.Errorf("%s: the balances are %v", answer, wei)
		}
	}
}

// A block whose logs are unknown must not pass as a block without deposits.
func TestNullLogs(t *testing.T) {
	p, c, v := newProvider(t, 3, 1)
	p.replace = func(method string) string { return map[string]string{"eth_getLogs": `"result":null`}[method] }
	if o, _, err := c.Watch(t.Context(), v, nil); !errors.Is(err, chains.ErrBehind) {
		t.Errorf("read up to block %d, %v", o.Head.Height, err)
	}
}

func TestRateLimitIsNoVerdict(t *testing.T) {
	p, c, v := newProvider(t, 3, 1)
	ask := ledger.GasAsk{From: v.Vaults[0], To: v.Vaults[0]}
	for _, answer := range []string{`{"code":429,"message":"usage exceeds allowance"}`, `{"code":-32000,"message":"Rate limit reached"}`} {
		p.replace = func(string) string { return `"error":` + answer }
		if gas, err := c.Estimate(t.Context(), ask); !errors.Is(err, chains.ErrTransport) {
			t.Errorf("%s: %d gas, %v", answer, gas, err)
		}
	}
	p.replace = func(string) string { return `"error":{"code":-32000,"message":"execution reverted: rate limit"}` }
	if gas, err := c.Estimate(t.Context(), ask); gas != 0 || err != nil {
		t.Errorf("a contract's own rate limit: %d gas, %v", gas, err)
	}
	p.throttle = func(body []byte) bool {
		if bytes.Contains(body, []byte("eth_getBalance")) {
			t.Error("the adapter reacted to a rate limit with more requests")
		}
		return true
	}
	if _, err := c.balances(t.Context(), v.Vaults, "0x00"); !errors.Is(err, chains.ErrTransport) {
		t.Errorf("balances: %v", err)
	}
}

// The endpoint allows four requests for each step, which never suffices for both blocks and finality.
func TestProgressUnderRateLimit(t *testing.T) {
	p, c, v := newProvider(t, 150, 1)
	var left int
	p.throttle = func([]byte) bool { left--; return left < 0 }
	var cur chains.Cursor
	for range 40 {
		left = 4
		o, next, err := c.Watch(t.Context(), v, cur)
		if cur = next; err == nil && o.Behind == 0 {
			return
		}
		if err != nil && !errors.Is(err, chains.ErrTransport) {
			t.Fatal(err)
		}
	}
	t.Error("the follower never reached the head")
}
