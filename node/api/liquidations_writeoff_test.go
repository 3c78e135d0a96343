package api_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

func TestPartialWriteOffIsExplained(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	id := w.borrower()
	if _, err := w.client.Borrow(w.ctx, w.wallet.SignerBTC(), id, client.Payout{Pool: "usdt.eth", Amount: "35000000000", To: payee}); err != nil {
		t.Fatal(err)
	}
	w.Settle()
	w.Tick(15 * time.Second)
	w.Prices(map[string]uint64{"btc": 30_000, "eth": 2_500, "usdt.eth": 1})
	w.Tick(601 * time.Second)
	to, _ := w.View().AddressOf(id, ledger.Bitcoin, ledger.PurposeSupply)
	tip, _ := w.View().Tips.Get(ledger.Bitcoin)
	w.Say(ledger.KindInflow, ledger.InflowFact{
		Chain: ledger.Bitcoin, ID: strings.Repeat("d", 64) + ":0", Address: to.Address, Asset: "btc", Amount: fixed.New(100_000), Height: tip.Height, Block: "b",
	})
	lender := w.wallet.SignerETH()
	a, err := w.client.PrepareLiquidation(w.ctx, lender.ID(), "", client.Liquidation{Borrower: id, Debt: "usdt.eth", Collateral: "btc", Amount: "max"})
	if err != nil {
		t.Fatal(err)
	}
	r, err := w.client.Submit(w.ctx, lender, a)
	if err != nil {
		t.Fatal(err)
	}
	var x client.Explanation
	if err := w.client.Get(w.ctx, fmt.Sprintf("/v1/liquidations/%d/explain", r.LogIndex), nil, &x); err != nil {
		t.Fatal(err)
	}
	if !x.Agrees || len(x.Liquidation.BadDebt) != 1 || x.Liquidation.HFAfter == nil {
		t.Errorf("%+v", x)
	}
}

func TestHarmfulRequestIsNotLoggedUnderOlderRules(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t, func(g *ledger.Genesis) { g.Version = 2 }))
	id, signer := w.borrower(), w.wallet.SignerBTC()
	open, err := w.client.PrepareLoan(w.ctx, signer.ID(), client.LoanTerms{
		Collateral: "100000000", CollateralPool: "btc", Amount: "1000000000", Pool: "usdt.eth", To: w.wallet.SignerETH().ID().String(), RefundTo: signer.ID().String(),
	})
	if err != nil {
		t.Fatal(err)
	}
	opened, err := w.client.Submit(w.ctx, signer, open)
	if err != nil {
		t.Fatal(err)
	}
	loan := opened.Account
	a, err := w.client.PrepareLiquidation(w.ctx, signer.ID(), loan, client.Liquidation{Borrower: id, Debt: "usdt.eth", Collateral: "btc", Amount: "1"})
	if err != nil {
		t.Fatal(err)
	}
	if p, err := w.client.Preview(w.ctx, a); err != nil || p.Code != "NOT_ALLOWED" {
		t.Errorf("the preview: %+v, %v", p, err)
	}
	height := w.View().Height
	var refused *client.Problem
	if _, err := w.client.Submit(w.ctx, signer, a); !errors.As(err, &refused) || refused.Code != "NOT_ALLOWED" || w.View().Height != height {
		t.Errorf("%v; the log grew by %d", err, w.View().Height-height)
	}
}
