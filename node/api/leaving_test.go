package api_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/history"
)

const busyAccount, busyRecords = "0123456789abcdef0123456789abcdef", 40_000

// busyHistory has one account with as many records as its owner makes in eleven hours of refused requests.
func busyHistory(t *testing.T) *history.Store {
	dir := t.TempDir()
	for at := uint64(1); at <= busyRecords; { // Close writes what is pending.
		store := history.Open(history.Config{Dir: dir})
		for range 4000 {
			store.Applied(history.Record{
				Height: at, Millis: at, Code: ledger.HealthFactor, Request: ledger.Hash{1, byte(at), byte(at >> 8)},
				Account: busyAccount, Action: "Borrow", Pool: "btc", Amount: "1", Nonce: at, Final: true,
			})
			at++
		}
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
	}
	store := history.Open(history.Config{Dir: dir})
	t.Cleanup(func() { store.Close() })
	return store
}

// atHeight is a node whose ledger has reached the end of busyHistory.
type atHeight struct{ *apitest.Cluster }

func (b atHeight) View() *ledger.State {
	v := *b.Cluster.View()
	v.Height = busyRecords
	return &v
}

// leavingReader leaves at the first write. As after HEAD, writes never fail.
type leavingReader struct {
	*httptest.ResponseRecorder
	leave func()
}

func (w leavingReader) Write(b []byte) (int, error) {
	w.leave()
	return w.ResponseRecorder.Write(b)
}

// The work is measured by what was written, so that the test does not depend on the machine's speed.
func TestWorkEndsWithItsCaller(t *testing.T) {
	if testing.Short() {
		t.Skip("writes and exports 40,000 records")
	}
	h := api.New(atHeight{apitest.NewWithKeys(t)}, api.Config{History: busyHistory(t)})
	call := func(ctx context.Context, w http.ResponseWriter, method, path string) {
		defer func() {
			if v := recover(); v != nil && v != http.ErrAbortHandler {
				panic(v)
			}
		}()
		ctx, cancel := context.WithTimeout(ctx, time.Minute) // ends a failing test
		defer cancel()
		r := httptest.NewRequestWithContext(ctx, method, path, nil)
		r.Header.Set("Accept", "text/csv")
		h.ServeHTTP(w, r)
	}
	const account, oneWrite = "/v1/accounts/" + busyAccount, 4096
	whole := httptest.NewRecorder()
	if call(t.Context(), whole, http.MethodGet, account+"/history"); strings.Count(whole.Body.String(), "\n") != 1+busyRecords {
		t.Fatalf("the export has %d lines, want %d and the header", strings.Count(whole.Body.String(), "\n"), busyRecords)
	}
	for _, path := range []string{account + "/history", account + "/events?after=1"} {
		head := httptest.NewRecorder()
		if call(t.Context(), head, http.MethodHead, path); head.Code != http.StatusOK || head.Body.Len() > oneWrite {
			t.Errorf("HEAD %s: status %d, and %d bytes were computed for nobody", path, head.Code, head.Body.Len())
		}
		ctx, leave := context.WithCancel(t.Context())
		get := leavingReader{httptest.NewRecorder(), leave}
		if call(ctx, get, http.MethodGet, path); get.Body.Len() > oneWrite {
			t.Errorf("GET %s: %d bytes were computed after the caller had left", path, get.Body.Len())
		}
	}
}
