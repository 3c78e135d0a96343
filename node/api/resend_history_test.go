package api_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/apitest"
)

// needsReceipts selects the last protocol version that prunes a loan without keeping its terms.
func needsReceipts(g *ledger.Genesis) { g.Version = 5 }

// A receipt is the one message that is meant to be executed again, so its first result does not answer a restoration.
func TestARejectedRestorationIsNotReportedAsApplied(t *testing.T) {
	w := serveOldLedger(t, apitest.NewWithKeys(t, needsReceipts))
	w.borrower()
	terms, _ := returningTerms(w.wallet)
	receipt, err := w.client.PrepareUnsignedLoan(w.ctx, terms)
	if err != nil {
		t.Fatal(err)
	}
	loan, err := w.client.SubmitUnsigned(w.ctx, receipt)
	if err != nil {
		t.Fatal(err)
	}
	exists := func() bool {
		_, ok := w.View().Loans.Get(loan.ID)
		return ok
	}
	w.Wait(10 * 24 * time.Hour)
	w.Upgrade(ledger.NewestRules)
	w.Deposit(loan.ID, "btc", ledger.PurposeSupply, 10_000_000)
	w.Say(ledger.KindClock, ledger.Clock{Millis: w.View().Millis + 600_000}) // The cluster resumes after ten minutes.
	if exists() || !w.View().Catching {
		t.Fatalf("the loan exists: %t, the clock is catching up: %t", exists(), w.View().Catching)
	}

	body := map[string]string{"text": receipt.Text}
	if status, _, r := w.post("/v1/requests", body); r["code"] != string(ledger.CatchingUp) {
		t.Errorf("got %d %v, want CATCHING_UP; the loan exists: %t", status, r, exists())
	}

	w.Wait(2 * time.Hour)
	if status, _, r := w.post("/v1/requests", body); status != http.StatusOK || !exists() {
		t.Errorf("after the clock has caught up: %d %v; the loan exists: %t", status, r, exists())
	}
}

func TestPollingReportsTheRestorationAndNotTheFirstOpening(t *testing.T) {
	w := serveOldLedger(t, apitest.NewWithKeys(t, needsReceipts))
	w.borrower()
	terms, _ := returningTerms(w.wallet)
	receipt := check(w.client.PrepareUnsignedLoan(w.ctx, terms))(t)
	loan := check(w.client.SubmitUnsigned(w.ctx, receipt))(t)
	w.Wait(10 * 24 * time.Hour)
	w.Upgrade(ledger.NewestRules)
	w.Deposit(loan.ID, "btc", ledger.PurposeSupply, 10_000_000)

	release := w.Stall()
	defer release()
	status, header, r := w.post("/v1/requests?wait=1ms", map[string]string{"text": receipt.Text})
	if status != http.StatusAccepted {
		t.Fatalf("got %d %v, want a pending request", status, r)
	}
	poll := header.Get("Location")
	if _, _, r := w.get(poll); r["phase"] != "pending" {
		t.Errorf("while the restoration is pending: %v", r)
	}

	w.Say(ledger.KindClock, ledger.Clock{Millis: w.View().Millis + 600_000})
	release()
	if _, _, r := w.get(poll + "&wait=30s"); r["code"] != string(ledger.CatchingUp) {
		t.Errorf("after its rejection: %v", r)
	}
}
