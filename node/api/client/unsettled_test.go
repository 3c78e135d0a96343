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

var smallLoan = client.Payout{Pool: "usdt.eth", Amount: "100000000", To: "0x71C7656EC7ab88b098defB751B7401B5f6d8976F"}

// borrowAndLoseAnswer has a node execute a borrow, whose caller gets the answer of lose instead of the result.
func borrowAndLoseAnswer(ctx context.Context, t *testing.T, lose http.HandlerFunc) (*client.Client, client.Signer, string, error) {
	net := startExampleNetwork()
	t.Cleanup(net.Close)
	var losing atomic.Bool
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/requests" && losing.Load() {
			net.Config.Handler.ServeHTTP(httptest.NewRecorder(), r)
			lose(w, r)
		} else {
			net.Config.Handler.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(front.Close)
	net.fundedAccount("usdt.eth", 30_000_000_000)
	net.URL = front.URL
	c, signer, id := net.fundedAccount("btc", 100_000_000)

	losing.Store(true)
	defer losing.Store(false)
	_, err := c.Borrow(ctx, signer, id, smallLoan)
	return c, signer, id, err
}

func TestABorrowWithAnUnknownResultIsUnsettledAndNotRetryable(t *testing.T) {
	for name, lose := range map[string]func(http.ResponseWriter, *http.Request, context.CancelFunc){
		"during the call": func(_ http.ResponseWriter, r *http.Request, cancel context.CancelFunc) {
			cancel()
			<-r.Context().Done()
		},
		"behind a proxy": func(w http.ResponseWriter, _ *http.Request, _ context.CancelFunc) {
			w.WriteHeader(http.StatusBadGateway)
		},
		"behind a proxy with error codes": func(w http.ResponseWriter, _ *http.Request, _ context.CancelFunc) {
			w.WriteHeader(http.StatusGatewayTimeout)
			orPanic(w.Write([]byte(`{"code":"GatewayTimeout"}`)))
		},
		"behind a proxy that limits the resend": func(w http.ResponseWriter, _ *http.Request, _ context.CancelFunc) {
			w.WriteHeader(http.StatusTooManyRequests)
			orPanic(w.Write([]byte(`{"code":"TooManyRequests"}`)))
		},
		"after an internal error": func(w http.ResponseWriter, _ *http.Request, _ context.CancelFunc) {
			w.WriteHeader(http.StatusInternalServerError)
			orPanic(w.Write([]byte(`{"status":500,"code":"INTERNAL","retryable":false}`)))
		},
		"between retries": func(w http.ResponseWriter, _ *http.Request, cancel context.CancelFunc) {
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusServiceUnavailable)
			orPanic(w.Write([]byte(`{"status":503,"code":"OVERLOADED","retryable":true,"retryAfter":60}`)))
			time.AfterFunc(100*time.Millisecond, cancel)
		},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			c, _, _, err := borrowAndLoseAnswer(ctx, t, func(w http.ResponseWriter, r *http.Request) { lose(w, r, cancel) })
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

func TestResendingARequestThatTheLedgerHasForgottenReturnsItsResult(t *testing.T) {
	c, signer, id, err := borrowAndLoseAnswer(t.Context(), t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) })
	u, ok := errors.AsType[*client.Unsettled](err)
	if !ok {
		t.Fatal(err)
	}
	for range 16 { // The ledger keeps that many results of an account, including rejections.
		if _, err := c.Borrow(t.Context(), signer, id, smallLoan); err != nil {
			t.Log(err)
		}
	}
	if r, err := c.SubmitText(t.Context(), u.Submission, u.Account); err != nil || r.Nonce != 1 || r.Outflow == 0 {
		t.Errorf("resending the first borrow yields %+v, %v", r, err)
	}
}
