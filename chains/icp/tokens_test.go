package icp_test

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/testnet/icpnode"
)

// A token lives on another subnet than ICP. While that subnet is upgraded or stalled, the
// gateway answers 503 for it, or its replicas repeat their last certificate. ICP must continue.
func TestTokenSubnetDoesNotStopICP(t *testing.T) {
	for _, fault := range []string{"no healthy nodes", "stalled", "canister not found"} {
		t.Run(fault, func(t *testing.T) {
			w := newWorld(t)
			w.fund(t, icpnode.Token, payee, 1)
			w.pass(5 * time.Second)
			e := w.eye(t)
			e.view.Sequence = givesNext(1)
			var lastTip []byte
			w.setSpoil(func(out http.ResponseWriter, r *http.Request) bool {
				if !asksFor(r, "icrc3_get_tip_certificate") {
					return false
				}
				lastTip = recorded(w.Node, r)
				_, _ = out.Write(lastTip)
				return true
			})
			before := len(e.look(t).Inflows)
			w.setSpoil(func(out http.ResponseWriter, r *http.Request) bool {
				switch {
				case !strings.Contains(r.URL.Path, token):
					return false
				case fault == "stalled":
					_, _ = out.Write(lastTip)
				case fault == "no healthy nodes":
					http.Error(out, "error: no_healthy_nodes", http.StatusServiceUnavailable)
				default:
					http.Error(out, "error: canister_not_found", http.StatusBadRequest)
				}
				return true
			})
			w.fund(t, icpnode.ICP, vault, 5_0000_0000)
			w.pass(3 * time.Minute)
			if o, _, err := e.Watch(t.Context(), e.view, e.cursor); err != nil || len(o.Inflows) != before+1 || len(o.Unreadable) != 1 {
				t.Errorf("%d deposits after %d, unreadable: %v, %v", len(o.Inflows), before, o.Unreadable, err)
			}
			if _, err := e.Consumed(t.Context(), []string{ledger.NumberedAnchor(vault, icpNumbers+1)}); err != nil {
				t.Errorf("payout numbers cannot be checked: %v", err)
			}
			if _, ok := errors.AsType[*chains.AssetError](e.VerifyTokens(t.Context())); !ok {
				t.Error("the token could be listed")
			}
			w.setSpoil(nil)
			w.fund(t, icpnode.Token, vault, 7)
			w.pass(5 * time.Second)
			if o := e.look(t); len(o.Inflows) != before+2 || len(o.Unreadable) > 0 {
				t.Errorf("afterwards, %d deposits after %d, unreadable: %v", len(o.Inflows), before, o.Unreadable)
			}
			if err := e.VerifyTokens(t.Context()); err != nil {
				t.Errorf("afterwards, the token cannot be listed: %v", err)
			}
		})
	}
}

// The follower needs only the token's newest blocks, but the check before signing reads the last thousand.
func TestTokenArchiveDoesNotStopICPPayouts(t *testing.T) {
	w := newWorld(t)
	for range 5 {
		w.fund(t, icpnode.Token, payee, 1)
	}
	w.pass(5 * time.Second)
	e := w.eye(t)
	e.view.Sequence = givesNext(1)
	e.look(t)
	if err := w.Archive(icpnode.Token, 2); err != nil {
		t.Fatal(err)
	}
	w.setSpoil(func(out http.ResponseWriter, r *http.Request) bool {
		if strings.Contains(r.URL.Path, token) || !asksFor(r, "icrc3_get_blocks") {
			return false
		}
		http.Error(out, "error: no_healthy_nodes", http.StatusServiceUnavailable)
		return true
	})
	number := []string{ledger.NumberedAnchor(vault, icpNumbers+1)}
	for step := range 3 {
		w.pass(time.Minute)
		o := e.look(t)
		if _, err := e.Consumed(t.Context(), number); err != nil {
			t.Errorf("step %d (unreadable: %v): no payout of ICP can be signed: %v", step, o.Unreadable, err)
		}
	}
}

// A node signs nothing on a chain while Behind is above zero.
func TestTokenBlockFromTheFutureDoesNotStopICP(t *testing.T) {
	w := newWorld(t)
	w.fund(t, icpnode.Token, payee, 1)
	w.pass(5 * time.Second)
	e := w.eye(t)
	e.view.Sequence = givesNext(1)
	e.look(t)
	w.Ahead(time.Hour)
	w.fund(t, icpnode.Token, vault, 1)
	w.pass(10 * time.Minute)
	o, _, err := e.Watch(t.Context(), e.view, e.cursor)
	if err != nil || o.Behind > 0 || o.Fee == nil {
		t.Errorf("ten minutes later: behind %d, fee %v, unreadable %v, %v", o.Behind, o.Fee, o.Unreadable, err)
	}
}

func TestRescanReachesTheStartOfATokenWithMoreBlocksThanICP(t *testing.T) {
	w := newWorld(t)
	w.fund(t, icpnode.ICP, payee, 1)
	w.pass(time.Minute)
	id := icpnode.Token + "/" + strconv.FormatUint(w.fund(t, icpnode.Token, vault, 7), 10)
	for range 2*follow.Window + 20 {
		w.fund(t, icpnode.Token, payee, 1)
	}
	w.pass(time.Minute)
	e := w.eye(t)
	e.view.First = w.fund(t, icpnode.ICP, payee, 1)
	w.pass(5 * time.Second)
	found := func() bool {
		return slices.ContainsFunc(e.look(t).Inflows, func(in chains.Seen) bool { return in.Fact.ID == id })
	}
	if found() {
		t.Fatal("the late follower has read the old block")
	}
	var err error
	if e.cursor, err = e.Rescan(e.cursor, 0); err != nil || !found() {
		t.Errorf("the rescan misses the deposit: %v", err)
	}
}

func TestAStuckRescanOfATokenEnds(t *testing.T) {
	w, e := withSequences(t)
	e.look(t)
	var err error
	if e.cursor, err = e.Rescan(e.cursor, 0); err != nil {
		t.Fatal(err)
	}
	w.setSpoil(func(out http.ResponseWriter, r *http.Request) bool {
		body, _ := io.ReadAll(r.Body)
		if r.Body = io.NopCloser(bytes.NewReader(body)); !bytes.Contains(body, []byte("icrc3_get_blocks")) {
			return false
		}
		http.Error(out, "the archive is gone", http.StatusBadRequest)
		return true
	})
	if o := e.look(t); len(o.Unreadable) != 1 || len(o.StuckRescans) != 1 || o.StuckRescans[0] != (chains.StuckRescan{Asset: "ckx", Lowest: 1}) {
		t.Fatalf("unreadable %v, stuck %+v", o.Unreadable, o.StuckRescans)
	}
	e.view.EndRescans = []string{"ckx"}
	w.pass(5 * time.Minute)
	if o := e.look(t); len(o.Unreadable) > 0 || len(o.StuckRescans) > 0 || o.Again > 0 {
		t.Errorf("unreadable %v, stuck %+v, %d blocks left", o.Unreadable, o.StuckRescans, o.Again)
	}
}
