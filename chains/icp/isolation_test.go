package icp_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/testnet/icpnode"
)

// Sweeps take the vault's numbers, but leave a deposit account. Here a token's sweep from before the
// start is the only sign that the ledger is outdated.
func TestForgottenSweepKeepsTheFenceShutWhileTheTokenFails(t *testing.T) {
	for _, fails := range []string{"never", "later"} {
		t.Run("the token fails "+fails, func(t *testing.T) {
			w := newWorld(t)
			from := deposit(1)
			sweep := func(p *ledger.NumberedTx) {
				inToken(p)
				p.To, p.Owner.Path.Subaccount = vault, from.Subaccount
			}
			w.fund(t, icpnode.Token, from.String(), 100_0000_0000)
			w.pass(5 * time.Second)
			for i, change := range []func(*ledger.NumberedTx){sweep, nil, sweep} {
				w.eye(t).send(t, w.plan(uint64(i+1), 0, change))
			}
			w.pass(10 * time.Minute)
			e, _ := w.outdatedEye(t, 3)
			e.view.Watched = chains.Watch(map[string]uint64{vaultID: 0, from.ID: 0})
			if e.look(t); e.signsICP(t, 1, 3) {
				t.Fatal("setup: the fence is open")
			}
			if fails == "later" {
				w.failToken()
			}
			again := w.plan(1, 0, nil)
			e.view.Anchors[0] = anchor(again)
			w.refusesRepeat(t, e, again, 3)
		})
	}
}

// A holder of the retired key has used a number on a token, more than a thousand blocks ago. That
// does not block a move of ICP under the same number, whether the token runs or is stopped.
func TestStoppedTokenDoesNotBlockAMoveOfICP(t *testing.T) {
	for _, state := range []string{"runs", "is stopped"} {
		t.Run("the token "+state, func(t *testing.T) {
			w := newWorld(t)
			w.fund(t, icpnode.Token, vault, 100_0000_0000)
			w.pass(5 * time.Second)
			w.eye(t).send(t, w.plan(2, 0, inToken))
			for range 1100 {
				w.fund(t, icpnode.Token, payee, 1)
			}
			w.pass(5 * time.Second)
			e := w.eye(t)
			e.rotate(2)
			e.look(t)
			if state == "is stopped" {
				w.setSpoil(func(out http.ResponseWriter, r *http.Request) bool {
					if !strings.Contains(r.URL.Path, token) {
						return false
					}
					_, _ = out.Write(ledger.Marshal(map[string]any{"status": "rejected", "reject_code": 5, "error_code": "IC0508", "reject_message": "stopped"}))
					return true
				})
			}
			w.pass(24 * time.Hour)
			move := anchor(w.plan(2, 0, toNewVault))
			e.rotate(3)
			e.view.Anchors = []chains.Anchor{move}
			e.look(t)
			if gone, err := e.Consumed(t.Context(), []string{move.Name}); err != nil || len(gone) > 0 {
				t.Errorf("the move is refused: %v, %v", gone, err)
			}
		})
	}
}
