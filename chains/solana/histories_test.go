package solana

import (
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
)

// A guardian's follower has seen a number paid. The guardian then accepts a history that gives it to another payout.
func TestACursorDoesNotCreditAPaymentToAnotherPayout(t *testing.T) {
	w := open(t)
	paid := w.attempt(addressOf(t.Name()+" first"), sol)
	unsent := *paid
	unsent.To = addressOf(t.Name() + " second")
	w.broadcast(w.sign(paid))
	w.final()
	view := chains.View{Retired: func(string) bool { return true }, Anchors: []chains.Anchor{anchorOf(7, paid)}}
	var kept chains.Cursor
	if got := w.watch(view, &kept).Spends; len(got) != 1 || got[0].Outcome != ledger.OutcomePaid {
		t.Fatalf("%+v, want paid", got)
	}
	view.Anchors = []chains.Anchor{anchorOf(7, &unsent)}
	for name, cursor := range map[string]*chains.Cursor{"a new cursor": nil, "the kept cursor": &kept} {
		if got := w.watch(view, cursor).Spends; len(got) == 1 && got[0].Final && got[0].Outcome == ledger.OutcomePaid {
			t.Errorf("with %s, a payout that was never sent is paid", name)
		}
	}
}
