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

// agingNode is honest, except that it denies a loan between /hide and the next submission, and replays the proof that
// /keep has saved. /wait lets time pass, and /fund sends collateral.
func agingNode(t *testing.T) exampleNetwork {
	cluster := apitest.NewWithKeys(t)
	honest := api.New(cluster, api.Config{})
	var hidden, kept atomic.Value
	hidden.Store("")
	net := exampleNetwork{httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch q, id := r.URL.Query(), hidden.Load().(string); {
		case r.URL.Path == "/hide":
			hidden.Store(q.Get("id"))
		case r.URL.Path == "/keep":
			proof := httptest.NewRecorder()
			honest.ServeHTTP(proof, httptest.NewRequest(http.MethodGet, "http://localhost/v1/accounts/"+q.Get("id")+"/proof", nil))
			kept.Store(proof.Body.Bytes())
		case strings.HasSuffix(r.URL.Path, "/proof") && kept.Load() != nil:
			_, _ = w.Write(kept.Load().([]byte))
		case r.URL.Path == "/fund":
			cluster.Deposit(q.Get("id"), "btc", ledger.PurposeSupply, 10_000_000)
			cluster.Tick(30 * time.Second)
			cluster.FoldRoot()
		case r.URL.Path == "/wait":
			cluster.Wait(orPanic(time.ParseDuration(q.Get("for"))))
			cluster.Tick(30 * time.Second)
		case id != "" && r.URL.Path == "/v1/accounts/"+id:
			w.WriteHeader(http.StatusNotFound)
			fmt.Fprint(w, `{"status":404,"code":"UNKNOWN_ACCOUNT","retryable":false}`)
		case id != "" && strings.HasPrefix(r.URL.Path, "/v1/wallets/"):
			answer := httptest.NewRecorder()
			honest.ServeHTTP(answer, r)
			fmt.Fprint(w, strings.ReplaceAll(answer.Body.String(), `"`+id+`"`, ""))
		case r.URL.Path == "/v1/requests":
			hidden.Store("")
			honest.ServeHTTP(w, r)
			cluster.FoldRoot()
		default:
			honest.ServeHTTP(w, r)
		}
	})), cluster}
	t.Cleanup(net.Close)
	return net
}

func openUnder(ctx context.Context, c *client.Client, s client.Signer, key string, terms client.LoanTerms) (*client.Request, error) {
	ctx = client.WithIdempotencyKey(ctx, key)
	a, err := c.PrepareLoan(ctx, s.ID(), terms)
	if err != nil {
		return nil, err
	}
	return c.Submit(ctx, s, a)
}

// The signer once abandoned a loan, whose ID the next loan takes. The node replays a proof of the abandoned one.
func TestAProofOfAPrunedLoanDoesNotEraseAKey(t *testing.T) {
	net := agingNode(t)
	c, signer, _ := net.fundedAccount("usdt.eth", 30_000_000_000)
	open := func(key string) string { return orPanic(openUnder(t.Context(), c, signer, key, simpleLoan)).Account }
	orPanic(http.Get(net.URL + "/keep?id=" + open(""))).Body.Close()
	orPanic(http.Get(net.URL + "/wait?for=120h")).Body.Close()
	first := open("order")
	orPanic(http.Get(net.URL + "/fund?id=" + first)).Body.Close()
	if second := open("order"); second != first {
		t.Errorf("the key opened loan %s, and then loan %s", first, second)
	}
}

// The node is honest. An order is repeated once and abandoned. After its loan was pruned, another order takes the ID.
func TestARepeatedKeyDoesNotReturnAnotherOrdersLoan(t *testing.T) {
	for _, calls := range []int{1, 2} {
		t.Run(fmt.Sprint(calls, " calls"), func(t *testing.T) {
			net := agingNode(t)
			c, signer, _ := net.fundedAccount("usdt.eth", 30_000_000_000)
			for range calls {
				orPanic(openUnder(t.Context(), c, signer, "first", simpleLoan))
			}
			orPanic(http.Get(net.URL + "/wait?for=120h")).Body.Close()
			other := simpleLoan
			other.To = "0x52908400098527886E0F7030069857D2E4169EE7"
			orPanic(openUnder(t.Context(), c, signer, "second", other))
			id := orPanic(openUnder(t.Context(), c, signer, "first", simpleLoan)).Account
			net.cluster.Deposit(id, "btc", ledger.PurposeSupply, 10_000_000)
			net.cluster.Tick(30 * time.Second)
			if to := orPanic(c.Outflows(t.Context(), id)).Outflows[0].To; !strings.Contains(to, loanPayee) {
				t.Errorf("the key's loan was to pay %s, and its collateral paid %s", loanPayee, to)
			}
		})
	}
}

// The node denies an earlier loan for one call, and is honest afterwards. The client never restarts.
func TestAHiddenLoanDoesNotSpoilAKey(t *testing.T) {
	for _, age := range []string{"1h", "25h"} {
		t.Run(age, func(t *testing.T) {
			net := agingNode(t)
			c, signer, _ := net.fundedAccount("usdt.eth", 30_000_000_000)
			earlier := orPanic(openUnder(t.Context(), c, signer, "", simpleLoan)).Account
			orPanic(http.Get(net.URL + "/fund?id=" + earlier)).Body.Close()
			orPanic(http.Get(net.URL + "/wait?for=" + age)).Body.Close()
			orPanic(http.Get(net.URL + "/hide?id=" + earlier)).Body.Close()
			if _, err := openUnder(t.Context(), c, signer, "order", simpleLoan); !client.IsCode(err, "ACCOUNT_EXISTS") {
				t.Fatal(err)
			}
			for try := range 3 {
				if _, err := openUnder(t.Context(), c, signer, "order", simpleLoan); err != nil {
					t.Errorf("repetition %d at an honest node: %v", try+1, err)
				}
			}
		})
	}
}

func TestSDKLoanKeys(t *testing.T) {
	if os.Getenv("COFFER_SDK") == "" {
		t.Skip("build the SDK and set COFFER_SDK=1")
	}
	for _, name := range []string{"anotherOrdersLoan", "hiddenLoan", "replayedProof"} {
		t.Run(name, func(t *testing.T) {
			net := agingNode(t)
			c, _, _ := net.fundedAccount("usdt.eth", 30_000_000_000)
			pin := string(orPanic(json.Marshal(c.Pin())))
			if out, err := exec.CommandContext(t.Context(), "node", "../../../sdk/dist/test/loan-key-cases.js", name, net.URL, pin).CombinedOutput(); err != nil {
				t.Errorf("%v: %s", err, out)
			}
		})
	}
}
