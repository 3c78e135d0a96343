package icp_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/testnet/icpnode"
)

// The steps that read the token fail afterwards, so their cursor is dropped. The forgotten payouts
// are older than the last thousand blocks, so only that cursor knew them.
func TestFailedStepDoesNotIsolateAToken(t *testing.T) {
	for _, fails := range []string{"never", "later"} {
		t.Run("the token fails "+fails, func(t *testing.T) {
			w := newWorld(t)
			w.fund(t, icpnode.Token, vault, 100_0000_0000)
			w.pass(5 * time.Second)
			for i, change := range []func(*ledger.NumberedTx){inToken, nil, inToken} {
				w.eye(t).send(t, w.plan(uint64(i+1), 0, change))
			}
			for range 1200 {
				w.fund(t, icpnode.Token, payee, 1)
			}
			w.pass(10 * time.Minute)
			e, _ := w.outdatedEye(t, 3)
			e.view.Gas = map[string]ledger.GasAsk{"payout": {Chain: param.Name, To: payee}}
			w.setSpoil(func(out http.ResponseWriter, r *http.Request) bool {
				if !asksFor(r, "icrc1_fee") {
					return false
				}
				http.Error(out, "bad request", http.StatusBadRequest)
				return true
			})
			for range 2 {
				var err error
				if _, e.cursor, err = e.Watch(t.Context(), e.view, e.cursor); err == nil || !strings.Contains(err.Error(), "fees") {
					t.Fatalf("setup: %v", err)
				}
				w.pass(8 * time.Minute)
			}
			w.setSpoil(nil)
			if fails == "later" {
				w.failToken()
			}
			again := w.plan(1, 0, nil)
			e.view.Anchors[0] = anchor(again)
			w.refusesRepeat(t, e, again, 3)
		})
	}
}

// A node drops the cursor of a successful step if no other endpoint confirms that step.
func TestUnconfirmedStepDoesNotIsolateAToken(t *testing.T) {
	w := newWorld(t)
	w.fund(t, icpnode.Token, vault, 100_0000_0000)
	w.pass(5 * time.Second)
	for i, change := range []func(*ledger.NumberedTx){inToken, nil, inToken} {
		w.eye(t).send(t, w.plan(uint64(i+1), 0, change))
	}
	for range 1200 {
		w.fund(t, icpnode.Token, payee, 1)
	}
	w.pass(10 * time.Minute)
	e, _ := w.outdatedEye(t, 3)
	for range 2 {
		if _, _, err := e.Watch(t.Context(), e.view, e.cursor); err != nil {
			t.Fatal(err)
		}
		w.pass(8 * time.Minute)
	}
	w.failToken()
	again := w.plan(1, 0, nil)
	e.view.Anchors[0] = anchor(again)
	w.refusesRepeat(t, e, again, 3)
}

// The manual counts the seven minutes from the start of the node.
func TestTokenReadLongAfterTheStartIsIsolated(t *testing.T) {
	w := newWorld(t)
	w.fund(t, icpnode.Token, payee, 1)
	w.pass(5 * time.Second)
	e := w.eye(t)
	w.failToken()
	if _, _, err := e.Watch(t.Context(), e.view, e.cursor); err == nil {
		t.Fatal("setup: the token answers")
	}
	w.pass(time.Hour)
	w.setSpoil(nil)
	e.view.Sequence = func(string) (uint64, bool) { return 1, true }
	e.look(t)
	w.failToken()
	if _, _, err := e.Watch(t.Context(), e.view, e.cursor); err != nil {
		t.Errorf("the token was read an hour after the start, but all of ICP waits: %v", err)
	}
}
