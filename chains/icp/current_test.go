package icp_test

import (
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/testnet/icpnode"
)

func givesNext(next uint64) func(string) (uint64, bool) {
	return func(string) (uint64, bool) { return next, true }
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
			w.age(t, e)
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
			w.age(t, e)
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

// A node has one adapter for each endpoint, and one cursor. One adapter sees an unplanned payment
// while the token works. When the token fails, the node falls back on the other adapter.
func TestUnplannedPaymentSeenThroughOneEndpointBindsTheOther(t *testing.T) {
	w := newWorld(t)
	w.fund(t, icpnode.Token, vault, 100_0000_0000)
	w.pass(5 * time.Second)
	a, b := w.eye(t), w.eye(t)
	w.age(t, a)
	b.cursor = a.cursor
	w.age(t, b)

	w.eye(t).send(t, w.plan(5, 0, inToken))
	w.pass(5 * time.Second)
	again := w.plan(1, 0, nil)
	for _, e := range []*eye{a, b} {
		e.view.Anchors, e.view.Sequence = []chains.Anchor{anchor(again)}, givesNext(2)
	}
	if b.signsICP(t, 1, 2) {
		t.Fatal("setup: the fence is open")
	}
	w.failToken()
	if a.cursor = b.cursor; a.signsICP(t, 1, 2) {
		t.Error("the cursor holds an unplanned payment, and the node signs after the token fails")
	}
}

// While a token fails, the cluster's own payout of ICP must not end the token's isolation.
func TestOwnPayoutDoesNotEndATokensIsolation(t *testing.T) {
	for _, member := range []string{"is on time", "checks after the payment", "has a lagging ledger"} {
		t.Run("the member "+member, func(t *testing.T) {
			w := newWorld(t)
			w.fund(t, icpnode.Token, vault, 100_0000_0000)
			w.pass(5 * time.Second)
			e := w.eye(t)
			w.age(t, e)
			w.failToken()
			e.look(t)

			own := w.plan(1, 0, nil)
			w.eye(t).send(t, own)
			w.pass(5 * time.Second)
			if member == "has a lagging ledger" {
				e.look(t)
			}
			e.view.Anchors, e.view.Sequence = []chains.Anchor{anchor(own)}, givesNext(2)
			if member == "checks after the payment" {
				if _, err := e.Consumed(t.Context(), []string{ledger.NumberedAnchor(vault, 1)}); err != nil {
					t.Fatal(err)
				}
			} else if member == "is on time" {
				e.look(t)
			}
			e.view.Anchors = nil
			w.pass(time.Hour)
			if _, _, err := e.Watch(t.Context(), e.view, e.cursor); err != nil {
				t.Errorf("an hour later, ICP is still unreadable: %v", err)
			}
		})
	}
}

// A payment from before the start can still be under way, or hidden by a lagging replica.
func TestNoTokenIsExcusedJustAfterTheStart(t *testing.T) {
	w := newWorld(t)
	w.fund(t, icpnode.Token, payee, 1)
	e := w.eye(t)
	e.view.Sequence = func(string) (uint64, bool) { return 1, true }
	e.look(t)
	w.pass(6 * time.Minute)
	e.look(t)
	w.failToken()
	if _, _, err := e.Watch(t.Context(), e.view, e.cursor); err == nil {
		t.Error("the token is left out after six minutes")
	}
}
