package client_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
	nodehistory "github.com/coffer-network/coffer/node/history"
)

// honestNode never lies. /wait lets five days pass, and /fund sends collateral.
func honestNode(t *testing.T) exampleNetwork {
	cluster := apitest.NewWithKeys(t)
	disk := nodehistory.Open(nodehistory.Config{Dir: t.TempDir(), Cluster: cluster.View().Cluster}) // as on a real node
	t.Cleanup(func() { disk.Close() })
	cluster.Remember(disk)
	honest := api.New(cluster, api.Config{History: disk})
	net := exampleNetwork{httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/wait":
			cluster.Wait(120 * time.Hour)
			cluster.Wait(2 * time.Minute)
		case "/fund":
			cluster.Deposit(r.URL.Query().Get("id"), "btc", ledger.PurposeSupply, 10_000_000)
			cluster.Tick(30 * time.Second)
		default:
			honest.ServeHTTP(w, r)
			if strings.HasSuffix(r.URL.Path, "/proof") { // Time stands still here, so the next root would never come.
				cluster.FoldRoot()
			}
		}
	})), cluster}
	t.Cleanup(net.Close)
	return net
}

func otherOrder() client.LoanTerms {
	other := simpleLoan
	other.To = "0x52908400098527886E0F7030069857D2E4169EE7"
	return other
}

// An order was pruned, another takes its ID, and the first is repeated before the next regular root.
func TestReusedIDBeforeTheNextRoot(t *testing.T) {
	net := honestNode(t)
	c, signer, _ := net.fundedAccount("usdt.eth", 30_000_000_000)
	orPanic(openUnder(t.Context(), c, signer, "first", simpleLoan))
	orPanic(http.Get(net.URL + "/wait")).Body.Close()
	orPanic(openUnder(t.Context(), c, signer, "second", otherOrder()))
	r, err := openUnder(t.Context(), c, signer, "first", simpleLoan)
	if err != nil {
		t.Fatal(err)
	}
	orPanic(http.Get(net.URL + "/fund?id=" + r.Account)).Body.Close()
	if to := orPanic(c.Outflows(t.Context(), r.Account)).Outflows[0].To; !strings.Contains(to, loanPayee) {
		t.Errorf("the key's loan was to pay %s, and its collateral paid %s", loanPayee, to)
	}
}

// An order was pruned, and the loan that took its ID has had 16 requests.
func TestReusedIDWithAFullRow(t *testing.T) {
	net := honestNode(t)
	c, signer, _ := net.fundedAccount("usdt.eth", 30_000_000_000)
	orPanic(openUnder(t.Context(), c, signer, "first", simpleLoan))
	orPanic(http.Get(net.URL + "/wait")).Body.Close()
	second := orPanic(openUnder(t.Context(), c, signer, "second", otherOrder())).Account
	orPanic(http.Get(net.URL + "/fund?id=" + second)).Body.Close()
	for range 16 {
		cancel := address.Command{Action: address.ActionCancel, Signer: signer.ID(), Account: orPanic(client.ParseAccount(second))}
		orPanic(c.Submit(t.Context(), signer, orPanic(c.Prepare(t.Context(), cancel))))
	}
	net.cluster.Wait(2 * time.Minute)
	if orPanic(openUnder(t.Context(), c, signer, "first", simpleLoan)).Account == second {
		t.Errorf("the key reports success with the loan of another order, %s", second)
	}
}

// Two openings without keys race for one ID, and the loser prepares again, as a program for release 0.5.0 does.
func TestReusedIDAfterALostRace(t *testing.T) {
	for name, reused := range map[string]bool{"new ID": false, "reused ID": true} {
		t.Run(name, func(t *testing.T) {
			net, ctx := honestNode(t), t.Context()
			cl, signer, _ := net.fundedAccount("usdt.eth", 30_000_000_000)
			if reused {
				orPanic(openUnder(ctx, cl, signer, "", simpleLoan))
				orPanic(http.Get(net.URL + "/wait")).Body.Close()
			}
			winner, loser := orPanic(cl.PrepareLoan(ctx, signer.ID(), simpleLoan)), orPanic(cl.PrepareLoan(ctx, signer.ID(), otherOrder()))
			orPanic(cl.Submit(ctx, signer, winner))
			if _, err := cl.Submit(ctx, signer, loser); !client.IsCode(err, "ACCOUNT_EXISTS") {
				t.Fatal(err)
			}
			if _, err := openUnder(ctx, cl, signer, "", otherOrder()); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestSDKReusedID(t *testing.T) {
	if os.Getenv("COFFER_SDK") == "" {
		t.Skip("build the SDK and set COFFER_SDK=1")
	}
	net := honestNode(t)
	c, _, _ := net.fundedAccount("usdt.eth", 30_000_000_000)
	pin := string(orPanic(json.Marshal(c.Pin())))
	if out, err := exec.CommandContext(t.Context(), "node", "../../../sdk/dist/test/loan-key-cases.js", "anotherOrdersLoan", net.URL, pin).CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}
