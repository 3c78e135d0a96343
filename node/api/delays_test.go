package api_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

// These tests verify what the API tells a borrower for whom Coffer has yet to do its part.

func (w *world) priceBitcoin(usd uint64) {
	w.Prices(map[string]uint64{"btc": usd, "eth": 2_500, "usdt.eth": 1})
}

func TestDelayExplainsAPayoutThatIsNotMined(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	borrower := w.borrower()
	done := check(w.client.Borrow(w.ctx, w.wallet.SignerBTC(), borrower, client.Payout{Pool: "usdt.eth", Amount: "37000000000", To: payee}))(t)
	w.Tick(10 * time.Second)
	for _, wait := range []time.Duration{15 * time.Second, 601 * time.Second, time.Minute} {
		w.Tick(wait)
		w.priceBitcoin(45_000)
	}
	d := check(w.client.Account(w.ctx, borrower))(t).Health.Delay
	if d == nil || d.Reason != "payout" || d.Pending == nil {
		t.Fatalf("%+v", d)
	}
	want := []client.PendingFund{{Kind: "planned-payout", Pool: "usdt.eth", Amount: "37000000000", Outflow: done.Outflow}}
	if !slices.Equal(d.Pending.Funds, want) {
		t.Errorf("%+v, want %+v", d.Pending.Funds, want)
	}
}

func TestRemainderIsShownAndAccountedFor(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	w.borrower()
	terms, _ := returningTerms(w.wallet)
	id := check(w.client.SubmitUnsigned(w.ctx, check(w.client.PrepareUnsignedLoan(w.ctx, terms))(t)))(t).ID
	work := func() {
		for range 3 {
			w.priceBitcoin(50_000)
			w.Tick(20 * time.Second)
			w.Settle()
		}
	}
	w.Deposit(id, "btc", ledger.PurposeSupply, 100_000_000)
	work()
	w.Deposit(id, "usdt.eth", ledger.PurposeRepay, 995_000_000)
	if l := check(w.client.Account(w.ctx, id))(t).Loan; l.AutoReturn.Remainder == nil || !l.RefundFeeGrows {
		t.Fatalf("%+v", l)
	}

	work()
	if r := check(w.client.Account(w.ctx, id))(t).Loan.AutoReturn; r.Remainder != nil || r.Collateral.State != client.ReturnComplete {
		t.Errorf("%+v", r)
	}
	list := check(w.client.Activities(w.ctx, id, "", 0))(t).Activities
	if !slices.ContainsFunc(list, func(x client.Activity) bool { return strings.Contains(x.Detail, "was settled with") }) {
		t.Errorf("no activity names the settlement: %+v", list)
	}
	if rows := strings.Join(w.statementOf(id), "\n"); strings.Count(rows, "remainder-settled") != 2 || strings.Contains(rows, "adjustment") {
		t.Errorf("the statement must have the debt and the collateral of the settlement:\n%s", rows)
	}
	w.checkPages(id)
}

func TestReceiptOfARevivedLoanIsAccepted(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	w.borrower()
	terms, _ := returningTerms(w.wallet)
	receipt := check(w.client.PrepareUnsignedLoan(w.ctx, terms))(t)
	id := check(w.client.SubmitUnsigned(w.ctx, receipt))(t).ID
	w.Wait(10 * 24 * time.Hour)
	if _, kept := w.View().Loans.Get(id); kept {
		t.Fatal("the loan was not pruned")
	}
	w.Deposit(id, "btc", ledger.PurposeSupply, 10_000_000)
	if l := check(w.client.Account(w.ctx, id))(t).Loan; l == nil || l.Receipt != receipt.Text {
		t.Fatalf("without its receipt, the loan is %+v", l)
	}
	if again := check(w.client.SubmitUnsigned(w.ctx, receipt))(t); again.ID != id || again.Loan.Outflow != 0 {
		t.Errorf("%+v", again)
	}
}
