package client_test

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// A borrower wants one loan, and repeats the call only after an error that reports a rejection. One dishonest node
// must not be able to turn that into two loans.
func TestOneNodeCannotMakeARejectedBorrowExecuteTwice(t *testing.T) {
	for _, lie := range []string{"false rejection", "future nonce"} {
		t.Run(lie, func(t *testing.T) {
			ctx, cluster := t.Context(), apitest.NewWithKeys(t)
			honest := api.New(cluster, api.Config{History: cluster.History()})
			post := func(body []byte) {
				r := httptest.NewRequest(http.MethodPost, "/v1/requests", bytes.NewReader(body))
				r.Header.Set("Content-Type", "application/json")
				r.RemoteAddr = "127.0.0.1:1"
				honest.ServeHTTP(httptest.NewRecorder(), r)
			}
			var lying atomic.Bool
			var held atomic.Pointer[[]byte]
			node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				switch {
				case lying.Load() && r.URL.Path == "/v1/requests":
					body := orPanic(io.ReadAll(r.Body))
					if held.Store(&body); lie == "false rejection" {
						post(body)
					}
					lying.Store(false)
					w.WriteHeader(http.StatusConflict)
					orPanic(w.Write([]byte(`{"status":409,"code":"BAD_NONCE","retryable":false}`)))
				case lying.Load() && lie == "future nonce" && strings.HasPrefix(r.URL.Path, "/v1/accounts/") && strings.Count(r.URL.Path, "/") == 3:
					answer := httptest.NewRecorder()
					honest.ServeHTTP(answer, r)
					var account client.Account
					if err := json.Unmarshal(answer.Body.Bytes(), &account); err != nil {
						t.Error(err)
					}
					account.NextNonce++
					orPanic(w.Write(orPanic(json.Marshal(account))))
				default:
					honest.ServeHTTP(w, r)
				}
			}))
			defer node.Close()

			pin := orPanic(client.Meet(ctx, orPanic(client.New(node.URL, nil))))
			c := orPanic(client.New(node.URL, pin))
			fund := func(asset string, units uint64) (client.Signer, string) {
				signer := orPanic(client.NewWallet(pin)).SignerETH()
				id := orPanic(c.Open(ctx, signer)).ID
				cluster.Deposit(id, asset, ledger.PurposeSupply, units)
				return signer, id
			}
			fund("usdt.eth", 30_000_000_000)
			signer, id := fund("btc", 100_000_000)
			loan := client.Payout{Pool: "usdt.eth", Amount: "100000000", To: "0x71C7656EC7ab88b098defB751B7401B5f6d8976F"}

			lying.Store(true)
			if _, err := c.Borrow(ctx, signer, id, loan); client.IsCode(err, "BAD_NONCE") {
				cluster.Tick(61 * time.Second) // The second message has another expiry, and a state root covers the first.
				limited, cancel := context.WithTimeout(ctx, 10*time.Second)
				defer cancel()
				_, _ = c.Borrow(limited, signer, id, loan)
			}
			if body := held.Load(); body != nil {
				post(*body)
			}
			if got := len(orPanic(c.Outflows(ctx, id)).Outflows); got > 1 {
				t.Errorf("the borrower asked for one loan and has %d", got)
			}
		})
	}
}
