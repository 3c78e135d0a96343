package bitcoin

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/btcsuite/btcd/wire"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
)

// behindGateway returns an adapter whose endpoint answers each request body with a status and a body.
func behindGateway(t *testing.T, answer func(request string) (int, string)) *Chain {
	t.Helper()
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		request, _ := io.ReadAll(r.Body)
		status, body := answer(string(request))
		w.Header().Set("Retry-After", "0")
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}))
	t.Cleanup(srv.Close)
	c, err := New(Config{URL: srv.URL, Chain: ledger.ChainParam{Name: "btc", CAIP2: "bip122:0f9188f13cb7b2c71f2a335e3a4fc328"}})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func someTransaction(t *testing.T) []byte {
	t.Helper()
	tx := wire.NewMsgTx(2)
	tx.AddTxIn(&wire.TxIn{})
	var raw bytes.Buffer
	if err := tx.Serialize(&raw); err != nil {
		t.Fatal(err)
	}
	return raw.Bytes()
}

// A gateway's error code may equal one of Bitcoin Core's, such as the one for a confirmed transaction.
func TestGatewayErrorIsNoVerdict(t *testing.T) {
	for _, status := range []int{429, 502, 503, 504} {
		c := behindGateway(t, func(string) (int, string) {
			return status, `{"result":null,"error":{"code":-27,"message":"slow down"}}`
		})
		if err := c.Broadcast(t.Context(), someTransaction(t)); !errors.Is(err, chains.ErrTransport) {
			t.Errorf("status %d: %v", status, err)
		}
	}
}

func TestNullResultIsNoAnswer(t *testing.T) {
	c := behindGateway(t, func(request string) (int, string) {
		if strings.Contains(request, "getbestblockhash") {
			return http.StatusOK, `{"result":"` + strings.Repeat("1", 64) + `"}`
		}
		return http.StatusOK, `{"result":null}`
	})
	if height, err := c.Best(t.Context()); !errors.Is(err, chains.ErrEndpoint) {
		t.Errorf("best block %d, %v", height, err)
	}
	if err := c.Broadcast(t.Context(), someTransaction(t)); !errors.Is(err, chains.ErrEndpoint) {
		t.Errorf("broadcast: %v", err)
	}
	if out, err := c.txOut(t.Context(), strings.Repeat("1", 64), 0); out != nil || err != nil {
		t.Errorf("a spent output: %v, %v", out, err)
	}
}
