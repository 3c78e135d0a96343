package main

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
)

// manualDeadline is a context that times out when its channel is closed.
type manualDeadline struct {
	context.Context
	done chan struct{}
}

func (d manualDeadline) Done() <-chan struct{} { return d.done }

func (d manualDeadline) Err() error {
	select {
	case <-d.done:
		return context.DeadlineExceeded
	default:
		return nil
	}
}

func TestATimeoutSaysWhatIsPending(t *testing.T) {
	c, _ := newLendingCLI(t)
	c.Deposit(c.account, "btc", ledger.PurposeSupply, 100_000_000)
	c.succeeds("account open --with p2tr")
	node := api.New(c.Cluster, api.Config{History: c.History()})
	for _, tc := range []struct {
		line, route string
		answers     int64 // The timeout comes during the next call of the route.
		want        string
	}{
		{"position --wait --with p2tr", "/inflows", 1, "longer). Waiting for a deposit."},
		{"position --wait --with p2tr", "/inflows", 0, "call node"},
		{"position --deposit " + strings.Repeat("ab", 32), "/search?q=abab", 1, "longer). Waiting for the transaction"},
		{"borrow 100 usdt.eth --until-paid --to " + ethPayee, "/outflows/", 1, "longer). Payout"},
	} {
		ctx := manualDeadline{context.WithoutCancel(t.Context()), make(chan struct{})}
		var calls atomic.Int64
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if strings.Contains(r.RequestURI, tc.route) && calls.Add(1) == tc.answers+1 {
				close(ctx.done)
				<-r.Context().Done()
			}
			node.ServeHTTP(w, r)
		}))
		_, _, err := capture(ctx, strings.Fields(tc.line+" --api "+server.URL)...)
		if err == nil || !strings.Contains(err.Error(), tc.want) || cli.ExitCode(t.Context(), err) != cli.ExitUnknown {
			t.Errorf("%s: %v, want %q", tc.line, err, tc.want)
		}
		server.Close()
	}
}
