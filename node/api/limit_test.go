package api_test

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// These tests use synctest, so no bucket refills unless a test lets time pass.

// callsOf returns a function that calls the API from any address.
func callsOf(t *testing.T, proxies ...string) func(path, peer string, forwarded ...string) *httptest.ResponseRecorder {
	t.Helper()
	p, err := api.ParseProxies(proxies)
	if err != nil {
		t.Fatal(err)
	}
	c := apitest.NewWithKeys(t)
	h := api.New(c, api.Config{History: c.History(), Proxies: p})
	return func(path, peer string, forwarded ...string) *httptest.ResponseRecorder {
		r, rec := httptest.NewRequest(http.MethodGet, path, nil), httptest.NewRecorder()
		r.RemoteAddr = peer
		for _, f := range forwarded {
			r.Header.Add("X-Forwarded-For", f)
		}
		h.ServeHTTP(rec, r)
		return rec
	}
}

// flood repeats a call until it is rejected.
func flood(t *testing.T, call func() *httptest.ResponseRecorder) *httptest.ResponseRecorder {
	t.Helper()
	for range 20_000 {
		if rec := call(); rec.Code != http.StatusOK {
			return rec
		}
	}
	t.Fatal("nothing is refused")
	return nil
}

// A caller that exceeds its own limit learns that, and what the limit is. A probe from the same address, as behind a
// proxy, is still answered and has a separate limit.
func TestAProbeIsNotShedForOthers(t *testing.T) { synctest.Test(t, probeIsNotShed) }

func probeIsNotShed(t *testing.T) {
	call := callsOf(t)
	const peer = "192.0.2.1:1"
	first := call("/v1/pools", peer).Header()
	if first.Get("RateLimit-Limit") != "200" || first.Get("RateLimit-Remaining") != "199" || first.Get("RateLimit-Reset") != "1" {
		t.Errorf("limits after the first call: %v", first)
	}
	rec := flood(t, func() *httptest.ResponseRecorder { return call("/v1/pools", peer) })
	after, err := strconv.Atoi(rec.Header().Get("Retry-After"))
	if rec.Code != http.StatusTooManyRequests || err != nil || after < 1 || rec.Header().Get("RateLimit-Remaining") != "0" {
		t.Errorf("%d %v", rec.Code, rec.Header())
	}
	for _, path := range []string{"/healthz", "/readyz"} {
		if rec := call(path, peer); rec.Code != http.StatusOK {
			t.Errorf("%s of a busy address: %d %s", path, rec.Code, rec.Body)
		}
	}
	if rec := flood(t, func() *httptest.ResponseRecorder { return call("/healthz", peer) }); rec.Code != http.StatusTooManyRequests {
		t.Errorf("too many probes: %d", rec.Code)
	}
}

// Behind a proxy that node.toml names, each user has separate limits, and no header lets one use another's.
func TestUsersBehindAProxyAreCountedOneByOne(t *testing.T) {
	const greedy = "198.51.100.7"
	for name, proxy := range map[string]struct{ named, peer string }{
		"on this machine": {"127.0.0.1", "127.0.0.1:4000"},
		"of a network":    {"10.0.0.0/8", "10.1.2.3:4000"},
		"by IPv6":         {"2001:db8::1", "[2001:db8::1]:4000"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				call := callsOf(t, proxy.named)
				rec := flood(t, func() *httptest.ResponseRecorder { return call("/v1/pools", proxy.peer, "203.0.113.1, "+greedy) })
				if rec.Code != http.StatusTooManyRequests {
					t.Fatalf("%d", rec.Code)
				}
				refused := [][]string{{greedy}, {"203.0.113.99", greedy}, {greedy + ":5100"}, {greedy + ", " + strings.Trim(strings.TrimSuffix(proxy.peer, ":4000"), "[]")}}
				for _, f := range refused {
					if rec := call("/v1/pools", proxy.peer, f...); rec.Code != http.StatusTooManyRequests {
						t.Errorf("the same user as %q: %d", f, rec.Code)
					}
				}
				for _, f := range [][]string{{"198.51.100.8"}, {greedy + ", 198.51.100.8"}, {"2001:db8:1::8"}} {
					if rec := call("/v1/pools", proxy.peer, f...); rec.Code != http.StatusOK {
						t.Errorf("another user, %q: %d", f, rec.Code)
					}
				}
			})
		})
	}
	t.Run("not named", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			call := callsOf(t)
			flood(t, func() *httptest.ResponseRecorder { return call("/v1/pools", "192.0.2.1:1", "198.51.100.1") })
			if rec := call("/v1/pools", "192.0.2.1:1", "198.51.100.2"); rec.Code != http.StatusTooManyRequests {
				t.Errorf("a header got a stranger new limits: %d", rec.Code)
			}
		})
	})
	for _, bad := range []string{"localhost", "10.0.0.0/99", ""} {
		if _, err := api.ParseProxies([]string{bad}); err == nil || !strings.Contains(err.Error(), strconv.Quote(bad)) {
			t.Errorf("proxy %q: %v", bad, err)
		}
	}
}

// Pages may send the headers that their libraries add. Browsers block calls with credentials, because no origin is
// allowed by name.
func TestPagesMaySendAndReadHeaders(t *testing.T) {
	c := apitest.NewWithKeys(t)
	h := api.New(c, api.Config{History: c.History()})
	sent := []string{"content-type", "last-event-id", "traceparent", "sentry-trace", "baggage", "cache-control", "idempotency-key", "authorization", "x-requested-with"}
	r, rec := httptest.NewRequest(http.MethodOptions, "/v1/requests", nil), httptest.NewRecorder()
	r.Header.Set("Origin", "https://app.example")
	r.Header.Set("Access-Control-Request-Method", "POST")
	r.Header.Set("Access-Control-Request-Headers", strings.Join(sent, ","))
	h.ServeHTTP(rec, r)
	list := func(name string) []string {
		return strings.FieldsFunc(strings.ToLower(rec.Header().Get(name)), func(r rune) bool { return r == ',' || r == ' ' })
	}
	for _, name := range sent {
		if !slices.Contains(list("Access-Control-Allow-Headers"), name) {
			t.Errorf("%s does not pass the preflight: %v", name, rec.Header())
		}
	}
	if rec.Code != http.StatusNoContent || rec.Header().Get("Access-Control-Allow-Origin") != "*" || rec.Header().Get("Access-Control-Allow-Credentials") != "" {
		t.Errorf("preflight: %d %v", rec.Code, rec.Header())
	}
	r, rec = httptest.NewRequest(http.MethodGet, "/v1/pools", nil), httptest.NewRecorder()
	r.RemoteAddr = "192.0.2.1:1"
	h.ServeHTTP(rec, r)
	for _, name := range []string{"location", "retry-after", "x-next-cursor", "x-as-of", "ratelimit-limit", "ratelimit-remaining", "ratelimit-reset"} {
		if !slices.Contains(list("Access-Control-Expose-Headers"), name) {
			t.Errorf("pages cannot read %s", name)
		}
	}
}

func TestOneAddressOpensFewAccounts(t *testing.T) {
	const burst = 100
	w := serve(t, apitest.NewWithKeys(t))
	var bodies [][]byte
	for range burst + 2 {
		wallet, err := client.NewWallet(w.wallet.Pin())
		if err != nil {
			t.Fatal(err)
		}
		a, err := w.client.Prepare(w.ctx, address.Command{Action: address.ActionOpenAccount, Signer: wallet.SignerETH().ID()})
		if err != nil {
			t.Fatal(err)
		}
		signed, err := w.client.Sign(wallet.SignerETH(), nil, a)
		if err != nil {
			t.Fatal(err)
		}
		body, err := json.Marshal(signed)
		if err != nil {
			t.Fatal(err)
		}
		bodies = append(bodies, body)
	}
	synctest.Test(t, func(t *testing.T) {
		h := api.New(w.Cluster, api.Config{History: w.History()})
		open := func(i int, peer string, want int) {
			t.Helper()
			time.Sleep(250 * time.Millisecond) // within the limit of posts
			r, rec := httptest.NewRequest(http.MethodPost, "/v1/requests", bytes.NewReader(bodies[i])), httptest.NewRecorder()
			r.RemoteAddr = peer
			r.Header.Set("Content-Type", "application/json")
			if h.ServeHTTP(rec, r); rec.Code != want {
				t.Fatalf("account %d from %s: status %d, want %d: %s", i, peer, rec.Code, want, rec.Body)
			}
		}
		for i := range burst {
			open(i, "192.0.2.1:1", http.StatusOK)
		}
		open(burst, "192.0.2.1:1", http.StatusTooManyRequests)
		open(burst, "192.0.2.2:1", http.StatusOK)
		time.Sleep(time.Minute)
		open(burst+1, "192.0.2.1:1", http.StatusOK)
	})
}
