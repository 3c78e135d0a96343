package api_test

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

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
