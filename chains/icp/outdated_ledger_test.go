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
			e.view.Sequence = givesNext(3)
			if fails == "after the first step" {
				e.look(t)
			}
			if fails != "never" {
				w.failToken()
			}
			for asset, a := range again {
				if e.signsICP(t, a.Numbered.Number, 3) {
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
	e.view.Sequence = givesNext(2)
	if e.look(t); e.signsICP(t, 1, 2) {
		t.Fatal("setup: the fence is open")
	}
	w.failToken()
	if e.signsICP(t, 1, 2) {
		t.Error("the node had proof that its ledger is outdated, and signs after the token fails")
	}
}

// signsICP takes a few steps, and reports whether the signer would then pay ICP under a shared number.
func (e *eye) signsICP(t *testing.T, number, next uint64) bool {
	t.Helper()
	var o chains.Observations
	var err error
	for range 3 {
		o, e.cursor, err = e.Watch(t.Context(), e.view, e.cursor)
	}
	if err != nil || o.Behind > 0 || len(o.Unreadable) > 0 {
		return false
	}
	var free []string
	for n := range uint64(100) {
		free = append(free, ledger.NumberedAnchor(vault, next+n))
	}
	if slices.ContainsFunc(o.Spends, func(s chains.SeenSpend) bool { return slices.Contains(free, s.Anchor) }) {
		return false
	}
	gone, err := e.Consumed(t.Context(), append(free, ledger.NumberedAnchor(vault, number)))
	return err == nil && len(gone) == 0
}

// outdatedEye returns the follower of a ledger that has planned a payout of ICP under number 1, and whose
// next number is next.
func (w *world) outdatedEye(t *testing.T, next uint64) (*eye, ledger.Attempt) {
	again := w.plan(1, 0, nil)
	e := w.eye(t, anchor(again))
	e.view.Sequence = givesNext(next)
	return e, again
}

func (w *world) spoilTokenArchive(answer func(http.ResponseWriter)) {
	w.setSpoil(func(out http.ResponseWriter, r *http.Request) bool {
		if strings.Contains(r.URL.Path, token) || !asksFor(r, "icrc3_get_blocks") {
			return false
		}
		answer(out)
		return true
	})
}

func noHealthyNodes(out http.ResponseWriter) {
	http.Error(out, "error: no_healthy_nodes", http.StatusServiceUnavailable)
}

// refusesRepeat sends a payout under number 1 if the check before signing lets it pass, and reports what it paid.
func (w *world) refusesRepeat(t *testing.T, e *eye, again ledger.Attempt, next uint64) {
	t.Helper()
	if !e.signsICP(t, 1, next) {
		return
	}
	w.setSpoil(nil) // The token must recover before the vault's balance can be read.
	before := w.holds(t, vault)
	e.send(t, again)
	w.pass(5 * time.Second)
	t.Errorf("the fence lets a paid payout be repeated: the vault goes from %s to %s", before, w.holds(t, vault))
}

// The token's ledger runs. Only its archive is stopped, and the node has never read the token.
func TestStoppedArchiveDoesNotOpenTheFence(t *testing.T) {
	w := newWorld(t)
	w.fund(t, icpnode.Token, vault, 100_0000_0000)
	w.pass(5 * time.Second)
	w.eye(t).send(t, w.plan(1, 0, inToken))
	w.eye(t).send(t, w.plan(2, 0, nil))
	w.pass(10 * time.Minute)
	if err := w.Archive(icpnode.Token, 1); err != nil { // The payout itself is not archived.
		t.Fatal(err)
	}
	w.spoilTokenArchive(func(out http.ResponseWriter) {
		_, _ = out.Write(ledger.Marshal(map[string]any{"status": "rejected", "reject_code": 5, "error_code": "IC0508", "reject_message": "stopped"}))
	})
	e, again := w.outdatedEye(t, 3)
	w.refusesRepeat(t, e, again, 3)
}

// The forgotten token payouts are older than the last thousand blocks, so only the follower can find them.
func TestTokenThatWasNeverFollowedKeepsTheFenceShut(t *testing.T) {
	for _, archive := range []string{"answers", "fails"} {
		t.Run("the archive "+archive, func(t *testing.T) {
			w := newWorld(t)
			w.fund(t, icpnode.Token, vault, 100_0000_0000)
			w.pass(5 * time.Second)
			for i, change := range []func(*ledger.NumberedTx){inToken, nil, inToken} {
				w.eye(t).send(t, w.plan(uint64(i+1), 0, change))
			}
			for range 1600 {
				w.fund(t, icpnode.Token, payee, 1)
			}
			w.pass(10 * time.Minute)
			if err := w.Archive(icpnode.Token, 1550); err != nil {
				t.Fatal(err)
			}
			if archive == "fails" {
				w.spoilTokenArchive(noHealthyNodes)
			}
			e, again := w.outdatedEye(t, 3)
			w.refusesRepeat(t, e, again, 3)
		})
	}
}

// An envelope from before the restart is executed after the first step. The follower reads its block.
func TestLastReadingIncludesWhatTheFollowerRead(t *testing.T) {
	for _, fails := range []string{"never", "later"} {
		t.Run("the token fails "+fails, func(t *testing.T) {
			w := newWorld(t)
			w.fund(t, icpnode.Token, vault, 100_0000_0000)
			w.pass(5 * time.Second)
			underWay := w.plan(1, 0, inToken)
			w.eye(t).send(t, w.plan(2, 0, nil))
			w.pass(time.Minute)
			e, again := w.outdatedEye(t, 3)
			e.look(t)
			w.eye(t).send(t, underWay)
			w.pass(5 * time.Second)
			e.look(t)
			if fails == "later" {
				w.failToken()
			}
			w.refusesRepeat(t, e, again, 3)
		})
	}
}

// The first reading comes from a replica that lags by a minute, which the adapter accepts.
func TestFirstReadingFromALaggingReplica(t *testing.T) {
	w := newWorld(t)
	w.fund(t, icpnode.Token, vault, 100_0000_0000)
	w.pass(5 * time.Second)
	var old []byte
	w.setSpoil(func(out http.ResponseWriter, r *http.Request) bool {
		if !asksFor(r, "icrc3_get_tip_certificate") {
			return false
		}
		if old == nil {
			old = recorded(w.Node, r)
		}
		_, _ = out.Write(old)
		return true
	})
	w.eye(t).look(t)
	w.eye(t).send(t, w.plan(1, 0, inToken))
	w.eye(t).send(t, w.plan(2, 0, nil))
	w.pass(time.Minute)
	w.eye(t).look(t)
	e := w.eye(t) // the restart
	e.look(t)
	w.pass(10 * time.Minute) // The replica's certificate is too old from here on.
	again := w.plan(1, 0, nil)
	e.view.Anchors, e.view.Sequence = []chains.Anchor{anchor(again)}, givesNext(3)
	w.refusesRepeat(t, e, again, 3)
}

// Otherwise both batches expire, and are paid again under new numbers.
func TestNumberOfAnotherAssetsBatchIsUnplanned(t *testing.T) {
	w, e := withSequences(t)
	e.send(t, w.plan(1, 0, nil))
	w.pass(time.Minute)
	e.view.Anchors = []chains.Anchor{anchor(w.plan(0, 0, nil)), anchor(w.plan(1, 0, inToken))}
	w.failToken()
	if got, _ := e.spend(t, ledger.NumberedAnchor(vault, 1)); !got.Foreign || !got.Final || got.Batch != 0 {
		t.Errorf("the forgotten payout is shown as %+v", got)
	}
}
