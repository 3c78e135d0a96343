package client_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

var simpleLoan = client.LoanTerms{Collateral: "10000000", CollateralPool: "btc", Amount: "100000000", Pool: "usdt.eth", To: loanPayee,
	RefundTo: "bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080"}

// replayingNode is honest, except that it can answer with a proof that /keep has saved.
func replayingNode(t *testing.T) exampleNetwork {
	cluster := apitest.NewWithKeys(t)
	honest := api.New(cluster, api.Config{})
	var kept atomic.Value
	net := exampleNetwork{httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch id := r.URL.Query().Get("id"); {
		case r.URL.Path == "/keep": // The loan is then abandoned until it is pruned.
			cluster.FoldRoot()
			proof := httptest.NewRecorder()
			honest.ServeHTTP(proof, httptest.NewRequest(http.MethodGet, "http://localhost/v1/accounts/"+id+"/proof", nil))
			kept.Store(proof.Body.Bytes())
			cluster.Wait(5 * 24 * time.Hour)
		case r.URL.Path == "/fund":
			cluster.Deposit(id, "btc", ledger.PurposeSupply, 10_000_000)
			cluster.Tick(30 * time.Second)
			cluster.FoldRoot()
		case strings.HasSuffix(r.URL.Path, "/proof") && kept.Load() != nil:
			_, _ = w.Write(kept.Load().([]byte))
		default:
			honest.ServeHTTP(w, r)
		}
	})), cluster}
	t.Cleanup(net.Close)
	return net
}

// The signer once abandoned a loan, whose ID the next loan takes. The node replays a proof of the abandoned one.
func TestAProofOfAPrunedLoanDoesNotEraseAKey(t *testing.T) {
	net := replayingNode(t)
	c, signer, _ := net.fundedAccount("usdt.eth", 30_000_000_000)
	open := func(ctx context.Context) string {
		return orPanic(c.Submit(ctx, signer, orPanic(c.PrepareLoan(ctx, signer.ID(), simpleLoan)))).Account
	}
	orPanic(http.Get(net.URL + "/keep?id=" + open(t.Context()))).Body.Close()
	job := client.WithIdempotencyKey(t.Context(), "order")
	first := open(job)
	orPanic(http.Get(net.URL + "/fund?id=" + first)).Body.Close()
	if second := open(job); second != first {
		t.Errorf("the key opened loan %s, which has %d payout, and then loan %s", first, len(orPanic(c.Outflows(job, first)).Outflows), second)
	}
}

func TestSDKOnAPrunedLoan(t *testing.T) {
	if os.Getenv("COFFER_SDK") == "" {
		t.Skip("build the SDK and set COFFER_SDK=1")
	}
	net := replayingNode(t)
	c, _, _ := net.fundedAccount("usdt.eth", 30_000_000_000)
	pin := string(orPanic(json.Marshal(c.Pin())))
	if out, err := exec.CommandContext(t.Context(), "node", "../../../sdk/dist/test/pruned-loan-case.js", net.URL, pin).CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}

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
