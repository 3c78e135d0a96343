package icp_test

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/testnet/icpnode"
)

// asksFor reports whether a request names a method, and leaves its body readable.
func asksFor(r *http.Request, method string) bool {
	body, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))
	return bytes.Contains(body, []byte(method))
}

// recorded returns a handler's successful reply to a request.
func recorded(h http.Handler, r *http.Request) []byte {
	body, _ := io.ReadAll(r.Body)
	for {
		reply := httptest.NewRecorder()
		r.Body = io.NopCloser(bytes.NewReader(body))
		if h.ServeHTTP(reply, r); reply.Code != http.StatusTooManyRequests {
			return reply.Body.Bytes()
		}
	}
}

// A payout lands between the first look at the tip and the balance, and the next looks reach a
// replica that lacks it.
func TestCustodyWithLaggingReplica(t *testing.T) {
	for _, lagging := range []int{1, 100} {
		w := newWorld(t)
		e := w.eye(t)
		ask := chains.Ask{Asset: "icp", Height: e.look(t).Head.Height}
		payout := finished(t, e.Chain, w.plan(1, 0, nil))
		w.pass(time.Second)
		var old []byte
		w.setSpoil(func(out http.ResponseWriter, r *http.Request) bool {
			switch {
			case !strings.HasSuffix(r.URL.Path, "/query") || lagging == 0:
				return false
			case old == nil:
				old = recorded(w.Node, r)
				w.pass(time.Second)
				recorded(w.Node, httptest.NewRequest(http.MethodPost, "/api/v4/canister/"+icpnode.ICP+"/call", bytes.NewReader(payout)))
			default:
				lagging--
			}
			_, _ = out.Write(old)
			return true
		})
		if h, err := e.Custody(t.Context(), e.view, e.cursor, ask); !errors.Is(err, chains.ErrNoBalance) {
			t.Errorf("custody is %s, %v", h.Amount, err)
		}
		w.setSpoil(nil)
		if h, err := e.Custody(t.Context(), e.view, e.cursor, ask); err != nil || h.Amount != fixed.New(100_0000_0000) {
			t.Errorf("afterwards, custody is %s, %v", h.Amount, err)
		}
	}
}

// A replica from before a payout makes it look neither unused nor expired, however late it answers.
func TestLaggingReplicaHidesNoPayout(t *testing.T) {
	w := newWorld(t)
	one := w.plan(3, 0, nil)
	e := w.eye(t, anchor(one))
	w.pass(4*time.Minute - time.Second)
	var old []byte
	w.setSpoil(func(out http.ResponseWriter, r *http.Request) bool {
		if !asksFor(r, "query_encoded_blocks") {
			return false
		}
		if old == nil {
			old = recorded(w.Node, r)
		}
		_, _ = out.Write(old)
		return true
	})
	e.look(t)
	unaware := w.adapter(t)
	if err := e.Broadcast(t.Context(), finished(t, e.Chain, one)); err != nil {
		t.Fatal(err)
	}
	w.pass(time.Minute)
	if gone, err := e.Consumed(t.Context(), []string{anchor(one).Name}); !errors.Is(err, chains.ErrBehind) {
		t.Errorf("consumed %v, %v", gone, err)
	}
	if o, _, err := unaware.Watch(t.Context(), e.view, e.cursor); err != nil || len(o.Spends) > 0 {
		t.Errorf("a member that did not send the payout saw %+v, %v", o.Spends, err)
	}
	w.setSpoil(nil)
	if s, _ := e.spend(t, anchor(one).Name); s.Outcome != ledger.OutcomePaid {
		t.Errorf("saw %+v", s)
	}
}

// An archive that lacks the chain's first block does not move the start of a token's ledger to its tip.
func TestLaggingArchiveSkipsNoDeposit(t *testing.T) {
	w := newWorld(t)
	w.fund(t, icpnode.Token, vault, 7)
	w.fund(t, icpnode.Token, payee, 1)
	w.fund(t, icpnode.ICP, payee, 1)
	if err := w.Archive(icpnode.ICP, 1); err != nil {
		t.Fatal(err)
	}
	w.pass(time.Second)
	for healthy := range 2 { // The archive lags from its first or from its second query on.
		e := w.eye(t)
		lagging := 4
		w.setSpoil(func(out http.ResponseWriter, r *http.Request) bool {
			if !asksFor(r, "get_encoded_blocks") || lagging == 0 {
				return false
			}
			if healthy--; healthy >= 0 {
				return false
			}
			lagging--
			_, _ = out.Write(ledger.Marshal(map[string]any{"status": "replied", "reply": map[string]any{"arg": []byte("DIDL\x00\x01\x7f")}}))
			return true
		})
		_, e.cursor, _ = e.Watch(t.Context(), e.view, nil)
		w.setSpoil(nil)
		if o := e.look(t); len(o.Inflows) != 2 {
			t.Errorf("saw %+v", o.Inflows)
		}
	}
}

// A token that has had no block since the chain's start does not keep the follower behind.
func TestQuietToken(t *testing.T) {
	w := newWorld(t)
	w.fund(t, icpnode.Token, payee, 1)
	w.pass(time.Second)
	e := w.eye(t)
	e.Chain = w.adapterFrom(t, w.fund(t, icpnode.ICP, payee, 1))
	e.look(t)
	w.fund(t, icpnode.Token, vault, 9)
	if o := e.look(t); len(o.Inflows) != 1 {
		t.Errorf("saw %+v", o.Inflows)
	}
}

// The follower and the search for an expired payout each need more requests than ever succeed in a row.
func TestProgressAcrossErrors(t *testing.T) {
	w := newWorld(t)
	w.fund(t, icpnode.Token, vault, 1_0000_0000)
	onToken := func(p *ledger.NumberedTx) { p.Token, p.Amount = token, p.Fee }
	paid, unpaid := w.plan(3, 0, onToken), w.plan(4, 0, onToken)
	e := w.eye(t)
	e.view = chains.View{} // The follower passes the payout without noticing it.
	if err := e.Broadcast(t.Context(), finished(t, e.Chain, paid)); err != nil {
		t.Fatal(err)
	}
	for range 1600 {
		w.fund(t, icpnode.Token, payee, 1)
	}
	w.pass(5 * time.Minute)
	var left int
	w.setSpoil(func(out http.ResponseWriter, _ *http.Request) bool {
		if left--; left < 0 {
			out.WriteHeader(http.StatusBadGateway)
		}
		return left < 0
	})
	stepUntil := func(done func(chains.Observations) bool) (o chains.Observations) {
		t.Helper()
		for range 20 {
			var err error
			left = 16
			if o, e.cursor, err = e.Watch(t.Context(), e.view, e.cursor); err == nil && done(o) {
				return o
			}
		}
		t.Fatal("the follower makes no progress")
		return o
	}
	stepUntil(func(o chains.Observations) bool { return o.Behind == 0 })
	e.view.Anchors = []chains.Anchor{anchor(paid), anchor(unpaid)}
	o := stepUntil(func(o chains.Observations) bool { return len(o.Spends) > 0 })
	if len(o.Spends) != 2 || o.Spends[0].Batch != 103 || o.Spends[0].Outcome != ledger.OutcomePaid || o.Spends[1].Outcome != ledger.OutcomeExpired {
		t.Errorf("saw %+v", o.Spends)
	}
}

// An overloaded replica's rejection is neither a refused payout nor a stopped token.
func TestOverloadIsNoVerdict(t *testing.T) {
	w := newWorld(t)
	e := w.eye(t)
	code := "IC0204"
	w.setSpoil(func(out http.ResponseWriter, r *http.Request) bool {
		if !strings.Contains(r.URL.Path, token) {
			return false
		}
		_, _ = out.Write(ledger.Marshal(map[string]any{"status": "rejected", "reject_code": 2, "error_code": code, "reject_message": "try later"}))
		return true
	})
	payout := w.plan(1, 0, func(p *ledger.NumberedTx) { p.Token = token })
	if err := e.Broadcast(t.Context(), finished(t, e.Chain, payout)); !errors.Is(err, chains.ErrTransport) {
		t.Errorf("broadcast: %v", err)
	}
	if gone, err := e.Consumed(t.Context(), []string{anchor(payout).Name}); !errors.Is(err, chains.ErrTransport) {
		t.Errorf("consumed %v, %v", gone, err)
	}
	code = "IC0207" // The token is out of cycles, which must not delay ICP.
	if o := e.look(t); len(o.Ignored) != 1 || len(o.Inflows) != 1 {
		t.Errorf("saw %+v", o)
	}
}
