package api_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// insuranceKeys are points of the curve in ascending order: one guardian and four operators.
var insuranceKeys = []string{
	"2f8bde4d1a07209355b4a7250a5c5128e88b84bddc619ab7cba8d569b240efe4",
	"79be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f81798",
	"c6047f9441ed7d6d3045406e95c07cd85c778e4b8cef3ca7abac09b95c709ee5",
	"e493dbf1c10d80f3581e4904930b1404cc6c13900ee0758474fa94abe8c4cd13",
	"f9308a019258c31049344f85f89d5229b531c845836f99b08601f113bce036f9",
}

// serveGuarded serves a new cluster with the limits of the genesis template.
func serveGuarded(t *testing.T) *world {
	t.Helper()
	return serve(t, apitest.NewWithKeys(t, func(g *ledger.Genesis) {
		g.Params.Guardians, g.Params.GuardianQuorum = insuranceKeys[:1], 1
		g.Params.TheftCoverBps, g.Params.LossCoverBps = 12_500, 500
	}))
}

// lockExternalBonds has every member lock one bitcoin.
func (w *world) lockExternalBonds() {
	w.t.Helper()
	for i, key := range insuranceKeys[1:] {
		if o, err := w.Member(i).Say(w.ctx, ledger.KindBondKey, ledger.BondKey{Key: key}); err != nil || o.Code != ledger.OK {
			w.t.Fatalf("the bond key of member %d: %+v, %v", i, o, err)
		}
	}
	v := w.View()
	tip, _ := v.Tips.Get("btc")
	for at := range v.Vouchers.All() {
		w.Say(ledger.KindInflow, ledger.InflowFact{Chain: "btc", ID: at + ":0", Address: at, Asset: "btc", Amount: fixed.New(1e8), Height: tip.Height, Block: "b"})
	}
}

func TestGuardedClusterShowsItsCover(t *testing.T) {
	w := serveGuarded(t)
	expect := func(need string, insured bool, blocked ...string) {
		t.Helper()
		st, err := w.client.Status(w.ctx)
		if err != nil || !slices.ContainsFunc(st.Needs, func(n client.Need) bool { return strings.HasPrefix(n.What, need) }) {
			t.Fatalf("the status does not ask for %s: %+v, %v", need, st, err)
		}
		b, err := w.client.Bonds(w.ctx)
		if err != nil || b.Insured != insured || b.CoverLimitBps != 12_500 || b.CoverRoom == nil || (*b.CoverRoom != "0") != insured {
			t.Fatalf("while it needs %s: %+v, %v", need, b, err)
		}
		var pool client.PoolDetail
		if err := w.client.Get(w.ctx, "/v1/pools/btc", nil, &pool); err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, block := range pool.Blocks {
			if block.Code == string(ledger.Uncovered) {
				got = append(got, block.Operation)
			}
		}
		if !slices.Equal(got, blocked) {
			t.Errorf("while it needs %s, the cover blocks %q, want %q", need, got, blocked)
		}
	}
	expect("external bonds", false, "supply", "borrow")
	w.lockExternalBonds()
	w.postHeartbeat(w.heartbeat(0), http.StatusOK, 1)
	expect("liquidity", true, "borrow")
	account, err := w.client.Open(w.ctx, w.wallet.SignerBTC())
	if err != nil {
		t.Fatal(err)
	}
	w.Deposit(account.ID, "btc", ledger.PurposeSupply, 1e8)
	expect("bonds against bad debt", true, "borrow")

	w.Params(func(p *ledger.Params) { p.TheftCoverBps = 0 })
	if b, err := w.client.Bonds(w.ctx); err != nil || b.Insured || b.CoverRoom != nil || b.TheftCoverBps < 10_000 {
		t.Errorf("with full cover, but without a limit: %+v, %v", b, err)
	}
}

func TestLargestSettlementCanBeProposed(t *testing.T) {
	w := serveGuarded(t)
	w.lockExternalBonds()
	order := client.Settlement{TxID: strings.Repeat("ab", 32), Prices: []client.ClosingPrice{{Asset: "btc", Price: "5000000000000"}}}
	for i := range ledger.MaxCompensations {
		order.Payments = append(order.Payments, client.Compensation{Account: fmt.Sprintf("%032x", i), Sats: 1_000_000})
	}
	propose := func() *httptest.ResponseRecorder {
		body, err := json.Marshal(client.Vote{Yes: true, Proposal: &client.Proposal{Kind: "settle", Text: "paid", Settle: &order}})
		if err != nil {
			t.Fatal(err)
		}
		r, answer := httptest.NewRequestWithContext(w.ctx, http.MethodPost, "http://localhost/vote", bytes.NewReader(body)), httptest.NewRecorder()
		r.Header.Set("Content-Type", "application/json")
		api.NewControl(w.Member(0), api.Config{}).ServeHTTP(answer, r)
		return answer
	}
	if answer := propose(); !strings.Contains(answer.Body.String(), "coffer vote halt") {
		t.Errorf("without a halt: %d %s", answer.Code, answer.Body)
	}
	w.Stop("", ledger.FlagHalt)
	if answer := propose(); answer.Code != http.StatusOK {
		t.Fatalf("%d %s", answer.Code, answer.Body)
	}
	votes, err := w.client.Votes(w.ctx)
	if err != nil || len(votes.Proposals) != 1 {
		t.Fatalf("%+v, %v", votes, err)
	}
	if b := votes.Proposals[0]; !slices.Equal(b.Proposal.Settle.Payments, order.Payments) || !strings.Contains(b.Effects[0], order.TxID) {
		t.Errorf("the proposal is shown as %q", b.Effects)
	}
}
