package client_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// The node rejects every retry of one job for a while. Another job then takes the nonce at an honest node.
func TestAKeyIsExecutedAfterManyFalseRejections(t *testing.T) {
	a := newHostileAccount(t, ledger.NewestRules)
	job := client.WithIdempotencyKey(t.Context(), "invoice")
	a.nodes.behave(conduct{Holds: true, Answer: "HEALTH_FACTOR"}, nil)
	for i := range 65 {
		loan := smallLoan
		loan.MaxFee = fmt.Sprint(5_000_000 + i) // It stands for the new expiry of each retry.
		if _, err := a.Borrow(job, a.signer, a.id, loan); !client.IsCode(err, "HEALTH_FACTOR") {
			t.Fatal(err)
		}
	}
	a.nodes.behave(conduct{}, nil)
	orPanic(a.Borrow(client.WithIdempotencyKey(t.Context(), "other"), a.signer, a.id, smallLoan))
	for range 2 {
		if _, err := a.Borrow(job, a.signer, a.id, smallLoan); err != nil {
			t.Error(err)
		}
	}
	a.expectLoans(2)
}

// TestAKeyIsExecutedAfterAFalseLogIndex for a program that gives each call five seconds.
func TestAFalseLogIndexIsForgottenWithShortDeadlines(t *testing.T) {
	cluster := apitest.NewWithKeys(t)
	honest := api.New(cluster, api.Config{})
	var lies atomic.Bool
	net := exampleNetwork{httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/requests" && lies.Swap(false) {
			fmt.Fprintf(w, `{"phase":"applied","code":"OK","logIndex":%d,"outflow":1}`, uint64(1<<40))
			return
		}
		honest.ServeHTTP(w, r)
	})), cluster}
	defer net.Close()
	net.fundedAccount("usdt.eth", 30_000_000_000)
	c, signer, id := net.fundedAccount("btc", 100_000_000)
	job := client.WithIdempotencyKey(t.Context(), "invoice")
	lies.Store(true)
	_, err := c.Borrow(job, signer, id, smallLoan)
	for range 3 {
		ctx, cancel := context.WithTimeout(job, 2*time.Second)
		_, err = c.Borrow(ctx, signer, id, smallLoan)
		if cancel(); err == nil {
			return
		}
	}
	t.Errorf("the third repetition at an honest node: %v", err)
}
