package icp_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/testnet/icpnode"
)

func inToken(p *ledger.NumberedTx) { p.Token, p.Amount = token, fixed.New(1000) }

// passesFence repeats node.Fence.Check for a ledger whose next number is next.
func (e *eye) passesFence(t *testing.T, picture chains.Observations, asset string, number, next uint64) bool {
	t.Helper()
	var free []string
	for n := range uint64(100) {
		free = append(free, ledger.NumberedAnchor(vault, next+n))
	}
	if slices.Contains(picture.Unreadable, asset) || slices.ContainsFunc(picture.Spends, func(s chains.SeenSpend) bool { return slices.Contains(free, s.Anchor) }) {
		return false
	}
	gone, err := e.Consumed(t.Context(), append(free, ledger.NumberedAnchor(vault, number)))
	return err == nil && len(gone) == 0
}

func (w *world) failToken() {
	w.setSpoil(func(out http.ResponseWriter, r *http.Request) bool {
		if !strings.Contains(r.URL.Path, token) {
			return false
		}
		http.Error(out, "error: no_healthy_nodes", http.StatusServiceUnavailable)
		return true
	})
}

// Two queued payouts were paid. An outdated ledger plans them again, in the other order.
func TestOutdatedLedgerDoesNotRepeatPayoutsUnderSwappedNumbers(t *testing.T) {
	for _, fails := range []string{"never", "before the start", "after the first step"} {
		t.Run("the token fails "+fails, func(t *testing.T) {
			w := newWorld(t)
			w.fund(t, icpnode.Token, vault, 100_0000_0000)
			w.pass(5 * time.Second)
			for _, a := range []ledger.Attempt{w.plan(1, 0, inToken), w.plan(2, 0, nil)} {
				c := w.adapter(t)
				if err := c.Broadcast(t.Context(), finished(t, c, a)); err != nil {
					t.Fatal(err)
				}
			}
			w.pass(time.Minute)

			again := map[string]ledger.Attempt{"icp": w.plan(1, 0, nil), "ckx": w.plan(2, 0, inToken)}
			e := w.eye(t, anchor(again["icp"]), anchor(again["ckx"]))
			e.view.Sequence = func(string) (uint64, bool) { return 3, true }
			if fails != "before the start" {
				e.look(t)
			}
			if fails != "never" {
				w.failToken()
			}
			picture := e.look(t)
			for asset, a := range again {
				if e.passesFence(t, picture, asset, a.Numbered.Number, 3) {
					t.Errorf("the payout of %s passes under number %d, which the vault has already used", asset, a.Numbered.Number)
				}
			}
		})
	}
}

// The follower has seen a number that the ledger has yet to give. Then that token's subnet fails.
func TestFenceStaysShutWhileATokenFails(t *testing.T) {
	w := newWorld(t)
	w.fund(t, icpnode.Token, vault, 100_0000_0000)
	w.pass(5 * time.Second)
	c := w.adapter(t)
	if err := c.Broadcast(t.Context(), finished(t, c, w.plan(5, 0, inToken))); err != nil {
		t.Fatal(err)
	}
	w.pass(5 * time.Second)
	e := w.eye(t, anchor(w.plan(1, 0, nil)))
	e.view.Sequence = func(string) (uint64, bool) { return 2, true }
	picture := e.look(t)
	if e.passesFence(t, picture, "icp", 1, 2) {
		t.Fatal("setup: the fence is open")
	}
	w.failToken()
	if picture = e.look(t); len(picture.Spends) != 1 || e.passesFence(t, picture, "icp", 1, 2) {
		t.Errorf("the node had proof that its ledger is outdated, and now sees %+v", picture.Spends)
	}
}
