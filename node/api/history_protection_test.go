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

// rescued is a loan that a fall in price left unhealthy, and that was saved in one command by
// taking back a queued withdrawal and applying 1 BTC that a freeze had set aside.
func rescued(t *testing.T) (w *world, borrower string) {
	t.Helper()
	w = serve(t, apitest.NewWithKeys(t))
	borrower, signer := w.borrower(), w.wallet.SignerBTC()
	if _, err := w.client.Borrow(w.ctx, signer, borrower, client.Payout{Pool: "usdt.eth", Amount: "34000000000", To: payee}); err != nil {
		t.Fatal(err)
	}
	w.Settle()
	w.Stop("btc", ledger.FlagFrozen)
	w.Deposit(borrower, "btc", ledger.PurposeSupply, 100_000_000)
	if _, err := w.client.Withdraw(w.ctx, signer, borrower, client.Payout{Pool: "btc", Amount: "1000000", To: signer.ID().Address}); err != nil {
		t.Fatal(err)
	}
	w.Stop("", ledger.FlagHalt)
	for _, wait := range []time.Duration{15 * time.Second, 601 * time.Second} { // The second round is no jump any more.
		w.Tick(wait)
		w.Prices(map[string]uint64{"btc": 41_000, "eth": 2_500, "usdt.eth": 1})
	}
	w.Tick(30 * time.Second)
	if w.View().Suspense.Len() != 0 {
		t.Fatal("the coins were not applied")
	}
	return w, borrower
}

func TestStatementNamesCoinsThatWereAppliedToALoan(t *testing.T) {
	w, borrower := rescued(t)
	rows := w.statementOf(borrower)
	wantRows(t, rows, "suspense-applied set-aside -1 BTC", "suspense-applied supplied 1 BTC")
	if text := strings.Join(rows, "\n"); strings.Contains(text, "adjustment") {
		t.Errorf("the refund cost nothing, but there is an adjustment:\n%s", text)
	}
	w.checkPages(borrower)
}

func TestActivitiesListCoinsThatWereAppliedToALoan(t *testing.T) {
	w, borrower := rescued(t)
	list, err := w.client.Activities(w.ctx, borrower, "", 0)
	if err != nil {
		t.Fatal(err)
	}
	if !slices.ContainsFunc(list.Activities, func(x client.Activity) bool {
		return x.Kind == "suspense-applied" && x.Amount == "100000000" && strings.Contains(x.Detail, "collateral")
	}) {
		t.Errorf("no activity says what became of the coins: %+v", list.Activities)
	}
}

// Up to release 0.2.0, a final row with the number of a payout meant that it was paid.
func TestOnlyAPaidPayoutHasAFinalRowWithItsNumber(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	borrower := w.borrower()
	if _, err := w.client.Borrow(w.ctx, w.wallet.SignerBTC(), borrower, client.Payout{Pool: "usdt.eth", Amount: "1000000000", To: payee}); err != nil {
		t.Fatal(err)
	}
	for _, want := range []int{0, 1} {
		h, err := w.client.History(w.ctx, borrower, "", 0)
		if err != nil {
			t.Fatal(err)
		}
		if paid := slices.DeleteFunc(h.Rows, func(x client.HistoryRow) bool { return !x.Final || x.Outflow == 0 }); len(paid) != want {
			t.Errorf("want %d final rows of a payout, got %+v", want, paid)
		}
		w.Settle()
	}
}

func TestStatementOfAFill(t *testing.T) {
	w := serve(t, apitest.NewWithKeys(t))
	borrower, seller, buyer := w.borrower(), w.wallet.SignerBTC(), w.wallet.SignerETH()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	_, err := w.client.Borrow(w.ctx, seller, borrower, client.Payout{Pool: "usdt.eth", Amount: "30000000000", To: payee})
	check(err)
	w.Settle()
	a, err := w.client.PrepareOffer(w.ctx, seller.ID(), borrower, client.OfferTerms{Pool: "usdt.eth", CollateralPool: "btc", Amount: "4950000000", DiscountBps: 100})
	check(err)
	placed, err := w.client.Submit(w.ctx, seller, a)
	check(err)
	a, err = w.client.PrepareFill(w.ctx, buyer.ID(), "", client.Offer{ID: placed.LogIndex, Account: borrower, Pool: "usdt.eth", CollateralPool: "btc"}, "max")
	check(err)
	filled, err := w.client.Submit(w.ctx, buyer, a)
	check(err)
	wantRows(t, w.statementOf(borrower), "offer-filled debt 4950 USDT", "offer-filled supplied -0.1 BTC")
	wantRows(t, w.statementOf(filled.Account), "offer-filled supplied -4950 USDT", "offer-filled supplied 0.1 BTC")
	w.wantSummary(borrower, "ending= complete=true", "btc collateral: deposited 100000000 sold -10000000 = 90000000", ".* sold -4950000000 .*",
		"sold 4950000000 10000000 5000000000000 100000")
	w.wantSummary(filled.Account, "ending= complete=true", "btc collateral: other 10000000 = 10000000",
		`usdt.eth collateral: deposited 100000000000 fees -\d+ .*other -4950000000 .*`)
}
