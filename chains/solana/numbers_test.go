package solana

import (
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// Anyone can name a marker in more transactions than a step reads. Those that come after the last
// attempt has expired cannot change the outcome.
func TestPayoutIsFinalWhileItsMarkerIsFlooded(t *testing.T) {
	for want, lamports := range map[ledger.Outcome]uint64{ledger.OutcomePaid: sol, ledger.OutcomeExpired: 1} {
		w := open(t)
		w.setNode(map[string]int{"rate": 0, "replica": 0})
		hot := signerOf(w.hot).Address
		p := w.attempt(addressOf(t.Name()+hot), lamports)
		w.send(w.sign(p))
		w.mine(1)
		fee := 100*sol - w.has(hot) - w.has(p.To)
		w.final()
		v := chains.View{Anchors: []chains.Anchor{anchorOf(7, p)}}
		var cursor chains.Cursor
		var o chains.Observations
		for range 3 {
			for range 2 {
				for range stepTransactions {
					w.give(w.markerOf(p), leastBalance)
				}
				w.mine(1)
			}
			o = w.watch(v, &cursor)
		}
		if len(o.Spends) != 1 || o.Spends[0].Outcome != want || o.Spends[0].Fee != fixed.New(fee) {
			t.Errorf("%+v, want outcome %d and a fee of %d", o.Spends, want, fee)
		}
	}
}
