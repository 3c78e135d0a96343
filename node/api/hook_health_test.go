package api_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/node/api/client"
)

func TestARejectedEventSlowsTheHookButNotItsWarnings(t *testing.T) {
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
