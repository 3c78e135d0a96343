package icp

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
)

func TestRejectionsHoldNoKey(t *testing.T) {
	const key = "Zq81xK0wTr55LmnB3vYd"
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write(ledger.Marshal(map[string]any{"status": "rejected", "reject_code": 4, "reject_message": "the key " + key + " has expired"}))
	}))
	defer srv.Close()
	c, err := New(Config{Chain: ledger.ChainParam{Name: ledger.ICP, CAIP2: "icp:mainnet"}, URL: srv.URL + "/" + key})
	if err != nil {
		t.Fatal(err)
	}
	for _, request := range []func(context.Context, []byte, string, ...any) (any, error){c.query, c.ask} {
		if _, err := request(t.Context(), []byte{1}, "icrc1_fee"); err == nil || !strings.Contains(err.Error(), "the key xxxxx has expired") {
			t.Error(err)
		}
	}
}
