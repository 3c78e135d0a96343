package client_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coffer-network/coffer/node/api/client"
)

// The node executes a borrow, but the result never reaches the caller.
func TestABorrowWithAnUnknownResultIsUnsettledAndNotRetryable(t *testing.T) {
	for name, lose := range map[string]func(http.ResponseWriter, *http.Request, context.CancelFunc){
		"during the call": func(_ http.ResponseWriter, r *http.Request, cancel context.CancelFunc) {
			cancel()
			<-r.Context().Done()
		},
		"behind a proxy": func(w http.ResponseWriter, _ *http.Request, _ context.CancelFunc) {
			w.WriteHeader(http.StatusBadGateway)
		},
		"between retries": func(w http.ResponseWriter, _ *http.Request, cancel context.CancelFunc) {
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusServiceUnavailable)
			orPanic(w.Write([]byte(`{"status":503,"code":"OVERLOADED","retryable":true,"retryAfter":60}`)))
			time.AfterFunc(100*time.Millisecond, cancel)
		},
	} {
		t.Run(name, func(t *testing.T) {
			net := startExampleNetwork()
			defer net.Close()
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var losing atomic.Bool
			front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/v1/requests" && losing.Load() {
					net.Config.Handler.ServeHTTP(httptest.NewRecorder(), r)
					lose(w, r, cancel)
				} else {
					net.Config.Handler.ServeHTTP(w, r)
				}
			}))
			defer front.Close()
			net.fundedAccount("usdt.eth", 30_000_000_000)
			net.URL = front.URL
			c, signer, id := net.fundedAccount("btc", 100_000_000)

			losing.Store(true)
			_, err := c.Borrow(ctx, signer, id, client.Payout{Pool: "usdt.eth", Amount: "100000000", To: "0x71C7656EC7ab88b098defB751B7401B5f6d8976F"})
			losing.Store(false)
			u, ok := errors.AsType[*client.Unsettled](err)
			if !ok || client.Retryable(err) || !errors.Is(err, ctx.Err()) && ctx.Err() != nil {
				t.Fatalf("unsettled: %t, retryable: %t, error: %v", ok, client.Retryable(err), err)
			}
			if _, err := c.SubmitText(t.Context(), u.Submission, u.Account); err != nil {
				t.Errorf("resending the request: %v", err)
			}
		})
	}
}
