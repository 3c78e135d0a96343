package api_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// returningTerms are a loan with an automatic return, for the client and for the node to render.
func returningTerms(wallet *client.Wallet) (client.LoanTerms, client.RenderRequest) {
	btc, eth := wallet.SignerBTC().ID().String(), wallet.SignerETH().ID().String()
	t := client.LoanTerms{
		Collateral: "100000000", CollateralPool: "btc", Amount: "1000000000", Pool: "usdt.eth", To: eth, MaxFee: "9000000", RefundTo: btc,
		AutoReturn: true, OverpaymentTo: eth,
	}
	return t, client.RenderRequest{
		Action: address.ActionOpenLoan, Signer: btc, Collateral: t.Collateral, CollateralPool: t.CollateralPool, Amount: t.Amount, Pool: t.Pool,
		To: eth, MaxFee: t.MaxFee, RefundTo: btc, AutoReturn: true, OverpaymentTo: eth,
	}
}

func TestAutoReturnThroughTheAPI(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	w.borrower()
	terms, render := returningTerms(w.wallet)
	a, err := w.client.PrepareLoan(w.ctx, w.wallet.SignerBTC().ID(), terms)
	if err != nil {
		t.Fatal(err)
	}
	if status, _, r := w.post("/v1/requests/render", render); status != http.StatusOK || r["text"] != a.Text {
		t.Errorf("the node renders\n%v\nwant\n%s", r, a.Text)
	}
	render.AutoReturn = false
	if status, _, r := w.post("/v1/requests/render", render); status != http.StatusBadRequest {
		t.Errorf("overpaymentTo without autoReturn: %d %v", status, r)
	}
	p, err := w.client.Preview(w.ctx, a)
	if err != nil || p.LiquidationPenalty == nil || *p.LiquidationPenalty != 500 || p.Loan.AutoReturn.Collateral.State != client.ReturnPending {
		t.Fatalf("preview %+v: %v", p, err)
	}
	done, err := w.client.Submit(w.ctx, w.wallet.SignerBTC(), a)
	if err != nil {
		t.Fatal(err)
	}
	pay := func(asset string, purpose ledger.Purpose, units uint64) {
		w.Deposit(done.Account, asset, purpose, units)
		w.Prices(map[string]uint64{"btc": 50_000, "eth": 2_500, "usdt.eth": 1})
		w.Tick(20 * time.Second)
		w.Settle()
		w.Settle()
	}
	pay("btc", ledger.PurposeSupply, 100_000_000)
	pay("usdt.eth", ledger.PurposeRepay, 1_100_000_000)
	acc, err := w.client.Account(w.ctx, done.Account)
	if err != nil {
		t.Fatal(err)
	}
	for to, r := range map[string]client.Return{terms.RefundTo: acc.Loan.AutoReturn.Collateral, terms.OverpaymentTo: *acc.Loan.AutoReturn.Overpayment} {
		if r.State != client.ReturnComplete || r.To != to || r.Outflow == 0 {
			t.Errorf("return to %s: %+v", to, r)
		}
	}
}
