package api_test

import (
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

const invoice = "bitcoin:bcrt1qw508d6qejxtdg4y5r3zarvary0c5xw7kygt080?amount=0.01"

// The node's renderer and the client must add the same fee, for every asset.
func TestFeeOnTopForEveryAsset(t *testing.T) {
	const solPayee = "7S3P4HxJpyyigGzodYwHtCxZyUQe9JiBMHyRWXArAaKv"
	const principal = "2onk2-7rhlh-rkcs7-hwo57-y66uo-mwhca-vtwch-av6er-2x4d4-zsbjk-kqe"
	w := serve(t, apitest.NewWithKeys(t, func(g *ledger.Genesis) {
		ether := g.Pools[0]
		ether.Asset = "eth"
		g.Pools = append(g.Pools, ether)
	}, apitest.WithSolanaAndICP))
	if _, err := w.client.Open(w.ctx, w.wallet.SignerETH()); err != nil {
		t.Fatal(err)
	}
	w.Say(ledger.KindFee, []ledger.FeeReport{{Chain: "sol", Rate: 1, Tip: 1}})
	w.Prices(map[string]uint64{"sol": 150, "usdc.sol": 1})
	signer := w.wallet.SignerETH().ID()
	for _, p := range []client.Payout{
		{Pool: "btc", Amount: "1000000", To: invoice},
		{Pool: "eth", Amount: "1000000000000000000", To: "ethereum:" + payee + "?value=1e18"},
		{Pool: "usdt.eth", Amount: "50000000", To: payee, FeeOnTop: true},
		{Pool: "sol", Amount: "5000000000", To: "solana:" + solPayee + "?amount=5"},
		{Pool: "usdc.sol", Amount: "50000000", To: "solana:" + solPayee + "?amount=50&spl-token=" + apitest.USDCMint},
		{Pool: "icp", Amount: "500000000", To: principal, FeeOnTop: true},
		{Pool: "usdc.icp", Amount: "5000000", To: principal, FeeOnTop: true},
	} {
		a, err := w.client.PreparePayout(w.ctx, address.ActionWithdraw, signer, "", p)
		if err != nil {
			t.Errorf("%s: %v", p.Pool, err)
			continue
		}
		gross, maxFee := fixed.MustParse(a.Command.Amount.Units), fixed.MustParse(a.Command.MaxFee.Units)
		fee, _, _ := w.View().Quote(p.Pool, a.Command.To.Address, gross)
		if least, _ := fixed.Sub(gross, maxFee); least.String() != p.Amount || maxFee.Less(fee) || a.Command.To.Namespace == address.NamespaceICP && maxFee != fee {
			t.Errorf("%s: the ledger quotes a fee of %s for\n%s", p.Pool, fee, a.Text)
		}
		_, _, rendered := w.post("/v1/requests/render", client.RenderRequest{
			Action: address.ActionWithdraw, Signer: signer.String(), Pool: p.Pool, Amount: p.Amount, To: p.To, FeeOnTop: p.FeeOnTop,
		})
		if rendered["text"] != a.Text {
			t.Errorf("%s: the node rendered %v, but the client\n%s", p.Pool, rendered, a.Text)
		}
	}
}

// A fee that rises after the request was signed delays the payout, but never reduces it below the amount.
func TestRisingFeeNeverPaysALinkShort(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	by := w.wallet.SignerETH()
	account, err := w.client.Open(w.ctx, by)
	if err != nil {
		t.Fatal(err)
	}
	w.Deposit(account.ID, "btc", ledger.PurposeSupply, 100_000_000)
	a, err := w.client.PreparePayout(w.ctx, address.ActionWithdraw, by.ID(), "", client.Payout{Pool: "btc", Amount: "1000000", To: invoice})
	if err != nil {
		t.Fatal(err)
	}
	if p, err := w.client.Preview(w.ctx, a); err != nil || p.MinNet != "1000000" {
		t.Errorf("preview %+v, %v", p, err)
	}
	r, err := w.client.Submit(w.ctx, by, a)
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		rate  uint64
		state ledger.OutflowState
	}{{2_000, ledger.Queued}, {1_200, ledger.Paid}} {
		w.Say(ledger.KindFee, []ledger.FeeReport{{Chain: "btc", Rate: step.rate}})
		w.Settle()
		if o, _ := w.View().Outflows.Get(r.Outflow); o.State != step.state || o.Net.Less(fixed.New(1_000_000)) {
			t.Errorf("at the rate %d: %s, paying %s", step.rate, o.State, o.Net)
		}
	}
}

func TestFeeOnTopNeedsAFixedAmount(t *testing.T) {
	w, account := openOnAllChains(t)
	signer := w.wallet.SignerETH().ID()
	for _, r := range []client.RenderRequest{
		{Action: address.ActionClaim, Pool: "btc", To: invoice},
		{Action: address.ActionBorrow, Pool: "usdt.eth", Amount: "max", To: payee, FeeOnTop: true},
		{Action: address.ActionOpenLoan, Pool: "usdt.eth", Amount: "50000000", To: payee, CollateralPool: "btc", Collateral: "1000000", RefundTo: invoice},
		{Action: address.ActionLiquidate, Pool: "usdt.eth", Amount: "50000000", CollateralPool: "btc", Borrower: account, AutoWithdrawTo: invoice},
	} {
		r.Signer = signer.String()
		_, _, p := w.post("/v1/requests/render", r)
		if detail, _ := p["detail"].(string); p["code"] != "MALFORMED" || !strings.Contains(detail, " fee") {
			t.Errorf("%s: %v", r.Action, p)
		}
	}
	if _, err := w.client.PreparePayout(w.ctx, address.ActionClaim, signer, "", client.Payout{Pool: "btc", To: invoice}); err == nil || !strings.Contains(err.Error(), "payout fee") {
		t.Errorf("the client prepared a claim for a link with an amount: %v", err)
	}
}
