package main

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/coffer-network/coffer/internal/background"
	"github.com/coffer-network/coffer/node/api"
)

// The daemon's error tells the operator to run coffer wallet repin.
func TestTheCustodiansDaemonReturnsTheCoinAfterARepin(t *testing.T) {
	c := newCustodianCLI(t)
	c.succeeds("custodian take 0.02 --yes")
	c.Settle()
	c.RekeyUnannounced()
	c.Tick(5 * time.Second)
	paid := filepath.Join(t.TempDir(), "paid")
	t.Setenv("PAID", paid)

	node, asked := api.New(c.Cluster, api.Config{History: c.History()}), make(chan struct{})
	started := sync.OnceFunc(func() { close(asked) })
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		node.ServeHTTP(w, r)
		if r.URL.Query().Has("consistency") { // The daemon has read its pin, and begun a round.
			started()
		}
	}))
	t.Cleanup(other.Close)
	background.Go(t, func(ctx context.Context) {
		defer started()
		t.Log(combined(ctx, "custodian", "run", "--every", "1s", "--also", other.URL, "--pay-command", `>>"$PAID" echo`))
	})
	<-asked
	c.succeeds("wallet repin " + c.View().KeyFingerprint())
	c.SpendPlacement(c.account)
	for hung := time.Now().Add(2 * time.Minute); ; time.Sleep(50 * time.Millisecond) {
		if _, err := os.Stat(paid); err == nil {
			return
		} else if time.Now().After(hung) {
			t.Fatal("after the repin, the recalled coin was not returned")
		}
	}
}
