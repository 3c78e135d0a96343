package api_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/api/client"
)

func TestVotesOnLostPayoutsExplainTheirRejections(t *testing.T) {
	debit := client.Proposal{Kind: "debit", Text: "lost", Account: strings.Repeat("AB", 16), Asset: "btc", Amount: "1000", TxID: "t"}
	record := client.Proposal{Kind: "leave-hold", Text: "lost", Outcome: "paid", Outflow: 99, TxID: "t"}
	rejected := func(w *world, p client.Proposal, want string) {
		t.Helper()
		if answer := w.propose(t, p); answer.Code == http.StatusOK || !strings.Contains(answer.Body.String(), want) {
			t.Errorf("%s: %d %s, want a rejection with %q", p.Kind, answer.Code, answer.Body, want)
		}
	}

	w := serve(t, apitest.NewWithKeys(t))
	rejected(w, client.Proposal{Kind: "cancel", Text: "lost", Batch: 1, Outcome: "refund", Account: debit.Account}, "only for the kind debit")
	rejected(w, debit, "only during a disaster recovery")
	rejected(w, record, "only during a disaster recovery")
	w.Quench()
	rejected(w, debit, strings.ToLower(debit.Account)+" does not exist")
	rejected(w, record, "no user has a payout with the ID 99")
	record.Outcome = "refund"
	rejected(w, record, "needs the outcome paid")
}
