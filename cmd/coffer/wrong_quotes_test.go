package main

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
)

// newCLIWithEther has pools on all chains. edit can change the node's answers.
func newCLIWithEther(t *testing.T, edit func(path string, body []byte) []byte) payeeCLI {
	c := payeeCLI{t: t, Cluster: apitest.NewWithKeys(t, func(g *ledger.Genesis) {
		ether := g.Pools[0]
		ether.Asset = "eth"
		g.Pools = append(g.Pools, ether)
	}, apitest.WithSolanaAndICP)}
	node := api.New(c.Cluster, api.Config{History: c.History()})
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer := httptest.NewRecorder()
		node.ServeHTTP(answer, r)
		w.Header().Set("Content-Type", answer.Header().Get("Content-Type"))
		w.WriteHeader(answer.Code)
		_, _ = w.Write(edit(r.URL.Path, answer.Body.Bytes()))
	}))
	t.Cleanup(srv.Close)
	t.Setenv("COFFER_API", srv.URL)
	t.Setenv("COFFER_WALLET", t.TempDir()+"/wallet.json")
	c.succeeds("wallet new")
	c.account = c.accountOf("account open")
	return c
}

func TestEtherThatCanBeWithdrawnIsNotCalledTooSmall(t *testing.T) {
	c := newCLIWithEther(t, func(_ string, body []byte) []byte { return body })
	c.Deposit(c.account, "eth", ledger.PurposeSupply, 1e18)
	c.Deposit(c.accountOf("account open --with eth"), "eth", ledger.PurposeSupply, 1e18)
	c.Settle()
	fee, _, _ := c.View().Quote("eth", ethPayee, fixed.New(1))
	positions, _ := c.View().PositionOf(c.account)
	var calc fixed.Calc
	units := calc.Sub(positions[0].Supplied, calc.Int(fixed.Mul(fee, fixed.New(15)))).String()
	c.succeeds("withdraw 0." + strings.Repeat("0", 18-len(units)) + units + " eth --to " + ethPayee)
	c.Settle()
	text := c.prints("position")
	c.succeeds("withdraw max eth --to " + ethPayee)
	c.Settle()
	if o := newestPayout(c.Cluster); strings.Contains(text, "Nothing can be withdrawn") {
		t.Errorf("%s wei were %s at a fee of %s, but position said: %s", o.Net, o.State, o.Fee, text)
	}
}

// A wrong quote used to raise only the ceiling of the fee. The SDK rejects this one with FEE_DOUBTFUL.
func TestWrongFeeQuoteIsNotAddedToAPayment(t *testing.T) {
	fees := regexp.MustCompile(`"(fee|suggestedMaxFee)":"\d+"`)
	c := newCLIWithEther(t, func(path string, body []byte) []byte {
		if path != "/v1/pools/icp" {
			return body
		}
		return fees.ReplaceAll(body, []byte(`"$1":"9000000000"`))
	})
	c.Deposit(c.account, "icp", ledger.PurposeSupply, 100e8)
	c.Settle()
	if _, _, err := c.run("withdraw 1 icp --fee-on-top --yes --json --to 2onk2-7rhlh-rkcs7-hwo57-y66uo-mwhca-vtwch-av6er-2x4d4-zsbjk-kqe"); err != nil {
		t.Log(err)
		return // Refusing is sound.
	}
	if o := newestPayout(c.Cluster); fixed.New(2e8).Less(o.Gross) {
		t.Errorf("a payment of 1 ICP takes %s base units", o.Gross)
	}
}
