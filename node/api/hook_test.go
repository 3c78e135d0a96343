package api_test

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coffer-network/coffer/internal/background"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// Every event reaches the receiver in order and with one ID, although the receiver and the hook are both down at times.
func TestHookPostsUntilItIsTaken(t *testing.T) {
	t.Parallel()
	w := serve(t, apitest.NewWithKeys(t))
	id := w.borrower()
	begin, dir := w.View().Height, t.TempDir()
	key := []byte("0123456789abcdef01234567")
	var mu sync.Mutex
	var taken []string
	known := map[string]bool{}
	fail, more := 0, make(chan struct{}, 100)
	program := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		mac := hmac.New(sha256.New, key)
		fmt.Fprintf(mac, "%s.%s.%s", r.Header.Get("webhook-id"), r.Header.Get("webhook-timestamp"), body)
		if r.Header.Get("webhook-signature") != "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)) {
			t.Errorf("signature %q", r.Header.Get("webhook-signature"))
		}
		var e struct {
			Type string
			Data struct{ LogIndex uint64 }
		}
		if err := json.Unmarshal(body, &e); err != nil || e.Type == "" || !strings.HasPrefix(r.Header.Get("webhook-id"), fmt.Sprint(e.Data.LogIndex, "-")) {
			t.Errorf("%s %s: %v", r.Header.Get("webhook-id"), body, err)
		}
		mu.Lock()
		defer mu.Unlock()
		if fail > 0 {
			fail--
			rw.WriteHeader(http.StatusBadGateway)
			return
		}
		if known[r.Header.Get("webhook-id")] { // the hook ended before it had the answer
			return
		}
		known[r.Header.Get("webhook-id")] = true
		taken = append(taken, fmt.Sprint(e.Data.LogIndex, " ", e.Type))
		more <- struct{}{}
	}))
	defer program.Close()
	h := client.Hook{
		Nodes: []*client.Client{w.client}, Topics: []string{"account:" + id}, To: program.URL,
		Secret: "whsec_" + base64.StdEncoding.EncodeToString(key) + "\n", State: filepath.Join(dir, "state"),
	}
	if err := os.WriteFile(h.State, fmt.Appendf(nil, `{"through":%d}`, begin), 0o600); err != nil {
		t.Fatal(err)
	}
	run := func(posts int) {
		t.Helper()
		done := make(chan error, 1)
		stop := background.Go(t, func(ctx context.Context) { done <- h.Run(ctx) })
		for range posts {
			select {
			case <-more:
			case err := <-done:
				t.Fatal(err)
			case <-w.ctx.Done():
				t.Fatal("events are missing")
			}
		}
		stop()
	}
	w.Deposit(id, "btc", ledger.PurposeSupply, 1_000_000)
	fail = 1
	run(1) // It stops after a failure, within a log index that has several events.
	w.Deposit(id, "btc", ledger.PurposeSupply, 2_000_000)
	var want []string
	stop := fmt.Errorf("enough")
	end := w.View().Height
	err := client.Watch(w.ctx, h.Nodes, h.Topics, begin, func(f client.Frame) error {
		if f.Kind == client.FrameLedger {
			var x client.LedgerFrame
			if err := json.Unmarshal(f.Data, &x); err != nil {
				return err
			}
			if x.Request != "" {
				want = append(want, fmt.Sprint(x.LogIndex, " request"))
			}
			for _, e := range x.Events {
				want = append(want, fmt.Sprint(x.LogIndex, " ", e.Name))
			}
		}
		if f.Through >= end {
			return stop
		}
		return nil
	})
	if err != stop || len(want) < 2 {
		t.Fatalf("%v %v", want, err)
	}
	run(len(want) - 1)
	mu.Lock()
	defer mu.Unlock()
	if !slices.Equal(taken, want) {
		t.Errorf("taken %q\nwant  %q", taken, want)
	}
	for _, bad := range []client.Hook{{To: "http://hooks.example.org", Secret: h.Secret}, {To: program.URL, Secret: "short"}, {To: "ftp://127.0.0.1", Secret: h.Secret}} {
		ctx, cancel := context.WithTimeout(w.ctx, time.Minute)
		if err := bad.Run(ctx); err == nil || ctx.Err() != nil {
			t.Errorf("%+v runs", bad)
		}
		cancel()
	}
}

// If a node omits events, the hook requests them again from that node or another. It posts a gap only if no node has
// them.
func TestHookPostsAGapOnlyWhereAllNodesHaveIt(t *testing.T) {
	t.Parallel()
	const (
		forgotten = "id:%s\nevent: reset\ndata: {\"asOf\":105,\"kept\":105,\"reason\":\"forgotten\"}\n\n"
		slow      = "id:%s\nevent: reset\ndata: {\"asOf\":105,\"kept\":1,\"reason\":\"slow\"}\n\n"
		event     = "id: %[1]s1\nevent: ledger\ndata: {\"logIndex\":%[1]s1,\"events\":[{\"name\":\"price\"}]}\n\n"
	)
	// Each node sends one frame per request, and then repeats its last one.
	run := func(posts int, nodes ...[]string) (ids []string) {
		t.Helper()
		h := client.Hook{Topics: []string{"markets"}, Secret: "0123456789abcdef", State: filepath.Join(t.TempDir(), "state")}
		if err := os.WriteFile(h.State, []byte(`{"through":10}`), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, frames := range nodes {
			var asked atomic.Int32
			s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				fmt.Fprintf(w, frames[min(int(asked.Add(1)), len(frames))-1], r.URL.Query().Get("after"))
			}))
			t.Cleanup(s.Close)
			c, err := client.New(s.URL, nil)
			if err != nil {
				t.Fatal(err)
			}
			h.Nodes = append(h.Nodes, c)
		}
		program := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		t.Cleanup(program.Close)
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		h.To, h.Told = program.URL, func(id string, _ []byte, _ error) {
			if ids = append(ids, id); len(ids) == posts {
				cancel()
			}
		}
		if err := h.Run(ctx); !errors.Is(err, context.Canceled) {
			t.Error(ids, err)
		}
		return ids
	}
	for what, tc := range map[string]struct{ got, want []string }{
		"slow":               {run(2, []string{slow, event}), []string{"101-0", "1011-0"}},
		"another has them":   {run(1, []string{forgotten}, []string{event}), []string{"101-0"}},
		"nobody has them":    {run(2, []string{forgotten, event}, []string{forgotten, event}), []string{"reset-105-0", "1051-0"}},
		"one node, no other": {run(2, []string{forgotten, event}), []string{"reset-105-0", "1051-0"}},
	} {
		if !slices.Equal(tc.got, tc.want) {
			t.Errorf("%s: %q, want %q", what, tc.got, tc.want)
		}
	}
}

func TestARejectedEventSlowsTheHookButNotItsWarnings(t *testing.T) {
	t.Parallel()
	w, id := debtor(t)
	program := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.Header.Get("webhook-id"), "health-") {
			rw.WriteHeader(http.StatusBadRequest)
		}
	}))
	defer program.Close()
	outcomes := make(chan string, 1000)
	h := client.Hook{
		Nodes: []*client.Client{w.client}, Topics: []string{"account:" + id}, To: program.URL, Levels: client.Levels{13_000},
		Secret: "0123456789abcdef", State: filepath.Join(t.TempDir(), "state"),
		Told: func(_ string, body []byte, err error) {
			var e struct{ Data client.HealthFrame }
			_ = json.Unmarshal(body, &e)
			outcomes <- fmt.Sprint(e.Data.Change, " ", err)
		},
	}
	if err := os.WriteFile(h.State, []byte(`{"through":1,"place":0}`), 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(w.ctx)
	done := make(chan error, 1)
	go func() { done <- h.Run(ctx) }()
	defer func() { cancel(); <-done }()
	await := func(want string) {
		t.Helper()
		for got := ""; !strings.Contains(got, want); {
			select {
			case got = <-outcomes:
			case <-ctx.Done():
				t.Fatalf("no attempt ended with %q", want)
			}
		}
	}
	await("400 Bad Request (next attempt in 4s)")
	w.bitcoinAt(30_000)
	await("fell <nil>")
	w.bitcoinAt(50_000)
	await("recovered <nil>")
}
