package api_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
)

const (
	blockhashPath = "/v1/solana/blockhash"
	balancesPath  = "/v1/solana/balances/EPjFWdd5AufqSSqeM2qN1xzybapC8G4wEGGkZwyTDt1v"
)

// solanaBackend counts the calls that would reach the operator's endpoint.
type solanaBackend struct {
	*apitest.Cluster
	handler http.Handler
	calls   int
	err     error
}

func newSolanaBackend(t *testing.T) *solanaBackend {
	t.Helper()
	b := &solanaBackend{Cluster: apitest.NewWithKeys(t)}
	b.handler = api.New(b, api.Config{History: b.History()})
	return b
}

func (b *solanaBackend) SolanaBlockhash(context.Context) (string, error) {
	b.calls++
	return "a blockhash", b.err
}

func (b *solanaBackend) SolanaBalances(context.Context, string) (map[string]uint64, error) {
	b.calls++
	return map[string]uint64{"usdc.sol": 1<<64 - 1, "sol": 7}, b.err
}

// get calls the handler directly, as the numbered caller.
func (b *solanaBackend) get(t *testing.T, path string, caller int) *httptest.ResponseRecorder {
	t.Helper()
	r, rec := httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, nil), httptest.NewRecorder()
	r.RemoteAddr = fmt.Sprintf("192.0.2.%d:1", caller)
	b.handler.ServeHTTP(rec, r)
	return rec
}

func TestSolanaRoutesAnswer(t *testing.T) {
	b := newSolanaBackend(t)
	expect := func(path string, status int, text string) {
		t.Helper()
		rec := b.get(t, path, 1)
		if body := rec.Body.String(); rec.Code != status || !strings.Contains(body, text) || strings.Contains(body, "provider") {
			t.Errorf("%s: got %d %s, want %d with %s", path, rec.Code, body, status, text)
		}
	}
	expect("/v1/solana/balances/0x12", http.StatusBadRequest, "expected a Solana address")
	if b.calls != 0 {
		t.Error("a malformed address reached the endpoint")
	}
	expect(blockhashPath, http.StatusOK, `"blockhash":"a blockhash"`)
	expect(balancesPath, http.StatusOK, `[{"asset":"sol","amount":"7"},{"asset":"usdc.sol","amount":"18446744073709551615"}]`)
	b.err = errors.New("the provider is down")
	expect(blockhashPath, http.StatusServiceUnavailable, "cannot read the Solana chain")
	expect(balancesPath, http.StatusServiceUnavailable, "cannot read the Solana chain")
}

func TestSolanaRoutesSpareTheEndpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newSolanaBackend(t)
		for range 50 {
			b.get(t, balancesPath, 1)
		}
		if rec := b.get(t, balancesPath, 1); b.calls != 10 || rec.Code != http.StatusTooManyRequests {
			t.Errorf("one caller: %d calls and then status %d, want 10 and 429", b.calls, rec.Code)
		}
		for caller := 2; caller < 200; caller++ {
			b.get(t, balancesPath, caller)
		}
		if b.calls != 120 {
			t.Errorf("all callers: %d calls, want 120", b.calls)
		}
		if rec := b.get(t, blockhashPath, 1); rec.Code != http.StatusOK {
			t.Errorf("reading balances used up the allowance for sending: %d %s", rec.Code, rec.Body)
		}
	})
}
