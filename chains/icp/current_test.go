package icp_test

import (
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/testnet/icpnode"
)

// givesNext returns the numbering of a ledger in which every sequence has the same counter.
func givesNext(next uint64) func(string) (uint64, bool) {
	return func(name string) (uint64, bool) { return ledger.AnchorSequence(name) + next, true }
}

// paidLongAgo pays a token under number 1 and ICP under number 2. Both then lie below the
// follower's window. The token's payment is among its last thousand blocks, and ICP's is not.
func paidLongAgo(t *testing.T) *world {
	w := newWorld(t)
	w.fund(t, icpnode.Token, vault, 100_0000_0000)
	w.pass(5 * time.Second)
	w.eye(t).send(t, w.plan(1, 0, inToken))
	w.eye(t).send(t, w.plan(2, 0, nil))
	for range 200 {
		w.fund(t, icpnode.Token, payee, 1)
	}
	for range 1100 {
		w.fund(t, icpnode.ICP, payee, 1)
	}
	w.pass(10 * time.Minute)
	return w
}

// The ledger is restored, and the cursor stays. It has dropped payments that the lost ledger knew.
func TestCursorNewerThanTheLedgerKeepsTheFenceShut(t *testing.T) {
	for _, fails := range []string{"never", "later"} {
		t.Run("the token fails "+fails, func(t *testing.T) {
			w := paidLongAgo(t)
			before := w.eye(t)
			before.view.Sequence = givesNext(3)
			before.look(t)

			e := w.eye(t)
			e.cursor, e.view.Sequence = before.cursor, givesNext(1)
			e.look(t)
			if fails == "later" {
				w.failToken()
			}
			again := w.plan(1, 0, nil)
			e.view.Anchors, e.view.Sequence = []chains.Anchor{anchor(again)}, givesNext(2)
			w.refusesRepeat(t, e, again, 2)
		})
	}
}

// The ledger does not have the vault yet when the follower reads the vault's payments.
func TestVaultThatAppearsLaterKeepsTheFenceShut(t *testing.T) {
	for _, fails := range []string{"never", "later"} {
		t.Run("the token fails "+fails, func(t *testing.T) {
			w := paidLongAgo(t)
			e := w.eye(t)
			known := e.view
			e.view = chains.View{Watched: chains.Watch(map[string]uint64{}), Sequence: func(string) (uint64, bool) { return 0, false }}
			e.look(t)
			e.view = known
			e.view.Sequence = givesNext(1)
			e.view.Watched = chains.Watch(map[string]uint64{vaultID: 1100})
			e.look(t)
			if fails == "later" {
				w.failToken()
			}
			again := w.plan(1, 0, nil)
			e.view.Anchors, e.view.Sequence = []chains.Anchor{anchor(again)}, givesNext(2)
			w.refusesRepeat(t, e, again, 2)
		})
	}
}
