package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
)

// A node can fail after the ledger has executed the request, so INTERNAL is no rejection.
func TestWithdrawalIsPaidOnceAfterAnInternalError(t *testing.T) {
	b := newBorrower(t)
	c := payeeCLI{Cluster: b.Cluster, t: t, account: b.openAccount()}
	c.Deposit(c.account, "btc", ledger.PurposeSupply, 100_000_000)
	fail := func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/v1/requests" {
			return false
		}
		api.New(b.Cluster, api.Config{History: b.History()}).ServeHTTP(httptest.NewRecorder(), r)
		w.WriteHeader(http.StatusInternalServerError)
		_, _ = io.WriteString(w, `{"status":500,"code":"INTERNAL","retryable":false}`)
		return true
	}
	b.intercept.Store(&fail)
	line := "withdraw 0.1 btc --yes --to " + btcPayee
	c.fails(line, "The outcome is not known")
	first := newestPayout(c.Cluster)

	b.intercept.Store(nil)
	c.prints(line, "was executed once")
	if second := newestPayout(c.Cluster); second.ID != first.ID {
		t.Errorf("payouts %d and %d were made", first.ID, second.ID)
	}
}
