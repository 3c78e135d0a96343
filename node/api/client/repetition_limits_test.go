package client_test

import (
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// The node reports one false success. Afterwards it is honest, and waits for a log index as a real node does.
func TestAKeyIsExecutedAfterAFalseLogIndex(t *testing.T) {
	for _, index := range []uint64{1 << 40, math.MaxUint64} {
		t.Run(fmt.Sprint(index), func(t *testing.T) {
			t.Parallel()
			cluster := apitest.NewWithKeys(t)
			honest, lies := api.New(cluster, api.Config{}), false
			net := exampleNetwork{httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path != "/v1/requests" || !lies {
					honest.ServeHTTP(w, r)
					return
				}
				lies = false
				fmt.Fprintf(w, `{"phase":"applied","code":"OK","logIndex":%d,"outflow":1}`, index)
			})), cluster}
			defer net.Close()
			net.fundedAccount("usdt.eth", 30_000_000_000)
			c, signer, id := net.fundedAccount("btc", 100_000_000)
			ctx := client.WithIdempotencyKey(t.Context(), "invoice")
			lies = true
			orPanic(c.Borrow(ctx, signer, id, smallLoan))
			if _, err := c.Borrow(ctx, signer, id, smallLoan); err != nil {
				t.Errorf("the repetition at an honest node: %v", err)
			}
		})
	}
}

// The user is never told that the loan was executed. A repayment lies between the loan and its repetition.
func TestAnotherRequestsSuccessDoesNotReportAPayment(t *testing.T) {
	a := newHostileAccount(t, ledger.NewestRules)
	if _, err := a.borrow(conduct{Answer: "HEALTH_FACTOR"}, 100); !client.IsCode(err, "HEALTH_FACTOR") {
		t.Fatal(err)
	}
	g := orPanic(a.Grammar(t.Context()))
	repay := address.Command{Action: address.ActionRepayFromSupply, Signer: a.signer.ID(), Pool: "btc", Amount: g.MaxAmount("btc")}
	for _, lie := range []conduct{{Nonce: 8, Holds: true, Answer: "BAD_NONCE"}, {Nonce: -1, Holds: true, Answer: "OK"}} {
		a.nodes.behave(lie, nil)
		if _, err := a.Submit(t.Context(), a.signer, orPanic(a.Prepare(t.Context(), repay))); client.IsCode(err, "ALREADY_DONE") {
			t.Fatal(err)
		}
	}
	_, _ = a.borrow(conduct{}, 99)
	a.expectLoans(1)
}

// One command waits at its prompt. The same command fails in another terminal, and the user then confirms the first.
func TestAMessagePreparedEarlierDoesNotRepeatAFailedPayment(t *testing.T) {
	a := newHostileAccount(t, ledger.NewestRules)
	waiting := orPanic(a.PreparePayout(t.Context(), address.ActionBorrow, a.signer.ID(), a.id, smallLoan))
	if _, err := a.borrow(conduct{Nonce: 1, Holds: true, Answer: "BAD_NONCE"}, 100); err == nil {
		t.Fatal("the node did not lie")
	}
	held := a.nodes.messages()[0]
	a.nodes.behave(conduct{}, nil)
	_, _ = a.Submit(t.Context(), a.signer, waiting)
	a.nodes.deliver(held)
	if n := len(orPanic(a.Outflows(t.Context(), a.id)).Outflows); n > 1 {
		t.Errorf("the account has %d loans", n)
	}
}

// The command waits at its prompt with a false nonce. The same command is executed and fails in another terminal.
func TestAMessageWithAFalseNonceDoesNotRepeatAnExecutedPayment(t *testing.T) {
	a := newHostileAccount(t, ledger.NewestRules)
	a.nodes.behave(conduct{Nonce: 1}, nil)
	waiting := orPanic(a.PreparePayout(t.Context(), address.ActionBorrow, a.signer.ID(), a.id, smallLoan))
	if _, err := a.borrow(conduct{Answer: "HEALTH_FACTOR"}, 99); err == nil {
		t.Fatal("the node did not lie")
	}
	a.nodes.behave(conduct{}, nil)
	if _, err := a.Submit(t.Context(), a.signer, waiting); !client.IsCode(err, "BAD_NONCE") {
		t.Errorf("the waiting message: %v", err)
	}
	a.expectLoans(1)
}

// A program numbers its messages itself. A real rejection of the first must not block the second.
func TestAMessagePreparedEarlierFollowsAProvenRejection(t *testing.T) {
	a := newHostileAccount(t, ledger.NewestRules)
	second := a.following()
	if _, err := a.borrow(conduct{}, 1_000_000); err == nil {
		t.Fatal("the loan was granted")
	}
	orPanic(a.Submit(t.Context(), a.signer, second))
	a.expectLoans(1)
}

// TestSDKRepetitions runs sdk/test/repetition-cases.ts against four honest nodes. The cases add the faults.
func TestSDKRepetitions(t *testing.T) {
	if os.Getenv("COFFER_SDK") == "" {
		t.Skip("build the SDK and set COFFER_SDK=1, as web/check.sh does")
	}
	for _, name := range []string{
		"backWhileSubmitting", "falseLogIndex", "unreadableLogIndex", "olderTab", "otherSuccess",
		"ownNonce", "outOfOrder",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster := apitest.NewWithKeys(t)
			net := exampleNetwork{httptest.NewServer(api.New(cluster, api.Config{})), cluster}
			defer net.Close()
			lender, _, _ := net.fundedAccount("usdt.eth", 30_000_000_000)
			nodes := net.Config.Handler
			handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path != "/fund" {
					nodes.ServeHTTP(w, r)
					return
				}
				cluster.Deposit(r.URL.Query().Get("id"), "btc", ledger.PurposeSupply, 100_000_000)
				if !strings.HasSuffix(name, "LogIndex") { // hostileNodes would grow the log to any index.
					nodes = newHostileNodes(cluster)
				}
			})
			args := []string{"../../../sdk/dist/test/repetition-cases.js", name, string(orPanic(json.Marshal(lender.Pin())))}
			for range 4 {
				node := httptest.NewServer(handler)
				defer node.Close()
				args = append(args, node.URL)
			}
			if out, err := exec.CommandContext(t.Context(), "node", args...).CombinedOutput(); err != nil {
				t.Errorf("%v: %s", err, out)
			}
		})
	}
}
