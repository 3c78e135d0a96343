package client_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
)

// TestSDKOnTheLedger runs the cases of sdk/test/ledger-cases.ts against the real ledger.
func TestSDKOnTheLedger(t *testing.T) {
	if os.Getenv("COFFER_SDK") == "" {
		t.Skip("build the SDK and set COFFER_SDK=1, as web/check.sh does")
	}
	for _, name := range []string{
		"openAccountKeepsKey", "openAccountKeepsRecord",
		"farNonceThroughAfter", "oldMessage", "adoptedPayment", "oldNonce",
		"farNonceAfterRepayment", "relayedGarbage", "resentSuccess", "oldResult",
		"sameTerms", "otherTerms", "followingRetry", "retryWithoutItsTurn", "badSignature", "withdrawMax", "silentNode",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster := apitest.NewWithKeys(t)
			net := exampleNetwork{httptest.NewServer(api.New(cluster, api.Config{})), cluster}
			defer net.Close()
			lender, _, _ := net.fundedAccount("usdt.eth", 30_000_000_000)
			nodes := net.Config.Handler
			var hostile *hostileNodes
			node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				switch q := r.URL.Query(); {
				case r.URL.Path == "/fund":
					net.cluster.Deposit(q.Get("id"), "btc", ledger.PurposeSupply, 100_000_000)
					hostile = newHostileNodes(net.cluster)
					nodes = hostile
				case r.URL.Path == "/conduct":
					nonce, _ := strconv.Atoi(q.Get("nonce")) // It is optional.
					hostile.behave(conduct{Holds: q.Has("holds"), Answer: q.Get("answer"), Nonce: nonce}, nil)
				case r.URL.Path == "/deliver":
					for _, s := range hostile.messages() {
						hostile.deliver(s)
					}
				case r.URL.Path == "/count":
					n := 0
					hostile.log.change(func() {
						for _, r := range hostile.log.accepted {
							if strings.Contains(r.text, "Action: Borrow") {
								n++
							}
						}
					})
					_ = json.NewEncoder(w).Encode(n)
				default:
					nodes.ServeHTTP(w, r)
				}
			}))
			defer node.Close()
			second := httptest.NewServer(node.Config.Handler)
			defer second.Close()
			pin := string(orPanic(json.Marshal(lender.Pin())))
			out, err := exec.CommandContext(t.Context(), "node", "../../../sdk/dist/test/ledger-cases.js", name, node.URL, second.URL, pin).CombinedOutput()
			if err != nil {
				t.Errorf("%v: %s", err, out)
			}
		})
	}
}
