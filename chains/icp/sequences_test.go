package icp_test

import (
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/probe/probetest"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/testnet/icpnode"
)

var icpNumbers, tokenNumbers = ledger.TokenSequence(""), ledger.TokenSequence(token)

// withSequences returns a network, and a follower whose ledger has assigned two numbers of every sequence.
func withSequences(t *testing.T) (*world, *eye) {
	w := newWorld(t)
	w.fund(t, icpnode.Token, vault, 100_0000_0000)
	w.pass(5 * time.Second)
	e := w.eye(t)
	e.view.Sequence = func(name string) (uint64, bool) { return ledger.AnchorSequence(name) + 2, true }
	return w, e
}

func TestIsolatedTokenStopsOnlyItself(t *testing.T) {
	for name, fault := range map[string]func(*testing.T, *world){
		"fails": func(_ *testing.T, w *world) { w.failToken() },
		"hangs": func(_ *testing.T, w *world) {
			w.setSpoil(func(_ http.ResponseWriter, r *http.Request) bool {
				if !strings.Contains(r.URL.Path, token) {
					return false
				}
				_, _ = io.Copy(io.Discard, r.Body)
				<-r.Context().Done()
				return true
			})
		},
		"has a backlog": func(t *testing.T, w *world) {
			for range 2100 {
				w.fund(t, icpnode.Token, payee, 1)
			}
		},
		"is ahead of ICP's clock": func(t *testing.T, w *world) {
			w.Ahead(25 * time.Second)
			w.fund(t, icpnode.Token, vault, 1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w, e := withSequences(t)
			fault(t, w)
			payout := anchor(w.plan(icpNumbers+1, 0, nil))
			e.view.Anchors = []chains.Anchor{payout}
			if gone, err := e.Consumed(t.Context(), []string{payout.Name, ledger.NumberedAnchor(vault, 2)}); err != nil || len(gone) > 0 {
				t.Fatalf("the check before signing: %v, %v", gone, err)
			}
			e.send(t, payout.Attempts[0])
			w.pass(5 * time.Second)
			o, cursor, err := e.Watch(t.Context(), e.view, nil)
			if err != nil || o.Behind > 0 || o.Stuck != nil || o.Fee == nil || !slices.Equal(o.Unreadable, []string{"ckx"}) {
				t.Fatalf("behind %d, stuck %v, fee %v, unreadable %v, %v", o.Behind, o.Stuck, o.Fee, o.Unreadable, err)
			}
			if len(o.Inflows) != 1 || len(o.Spends) != 1 || o.Spends[0].Outcome != ledger.OutcomePaid {
				t.Errorf("deposits %+v, spends %+v", o.Inflows, o.Spends)
			}
			if _, err := e.Custody(t.Context(), e.view, cursor, chains.Ask{Asset: "icp", Height: o.Head.Height}); err != nil {
				t.Error(err)
			}
			w.setSpoil(nil)
			w.pass(time.Minute)
			e.cursor = cursor
			if o := e.look(t); len(o.Unreadable) > 0 || len(o.Inflows) < 2 {
				t.Errorf("afterwards: unreadable %v, deposits %+v", o.Unreadable, o.Inflows)
			}
		})
	}
}

func TestTokenThatFailsSlowlyIsPaused(t *testing.T) {
	for _, method := range []string{"icrc3_get_tip_certificate", "icrc3_get_blocks", "icrc1_fee", "icrc1_balance_of"} {
		t.Run(method, func(t *testing.T) {
			w, e := withSequences(t)
			w.fund(t, icpnode.ICP, payee, 1)
			w.pass(5 * time.Second)
			e.view.Gas = map[string]ledger.GasAsk{"payout": {Chain: param.Name, To: vault, Data: []byte(token)}}
			var waits atomic.Int64
			w.setSpoil(func(out http.ResponseWriter, r *http.Request) bool {
				if !asksFor(r, method) {
					return false
				}
				waits.Add(1)
				w.pass(5 * time.Second)
				out.WriteHeader(http.StatusGatewayTimeout)
				return true
			})
			for range 3 {
				e.look(t)
				if _, err := e.Custody(t.Context(), e.view, e.cursor, chains.Ask{Asset: "ckx"}); err == nil {
					t.Error("the token has a balance")
				}
			}
			if o := e.look(t); waits.Load() != 1 || len(o.Unreadable) != 1 {
				t.Errorf("waited %d times, unreadable: %v", waits.Load(), o.Unreadable)
			}
			w.setSpoil(nil)
			w.pass(2 * time.Minute)
			if o := e.look(t); len(o.Unreadable) > 0 || len(o.Gas) != 1 {
				t.Errorf("afterwards: unreadable %v, estimates %v", o.Unreadable, o.Gas)
			}
		})
	}
}

func TestTokenMustAnswerForItsOwnNumbers(t *testing.T) {
	w, e := withSequences(t)
	w.failToken()
	if _, err := e.Consumed(t.Context(), []string{ledger.NumberedAnchor(vault, tokenNumbers)}); err == nil {
		t.Error("the number of an unreadable token counts as unused")
	}
}

func TestUnplannedNumbersBySequence(t *testing.T) {
	for number, want := range map[uint64]bool{1: false, 2: true, tokenNumbers + 1: false, tokenNumbers + 2: true, tokenNumbers - 1: true, icpNumbers: true} {
		w, e := withSequences(t)
		e.send(t, w.plan(number, 0, inToken))
		w.pass(5 * time.Second)
		if got, _ := e.spend(t, ledger.NumberedAnchor(vault, number)); got.Foreign != want {
			t.Errorf("a token transfer with the number %#x is unplanned: %t", number, got.Foreign)
		}
	}
}

// The endpoint keeps answering, but with an old certificate.
func TestFrozenLedgerIsReported(t *testing.T) {
	for asset, method := range map[string]string{"icp": "query_encoded_blocks", "ckx": "icrc3_get_tip_certificate"} {
		w, e := withSequences(t)
		var frozen atomic.Pointer[[]byte]
		w.setSpoil(func(out http.ResponseWriter, r *http.Request) bool {
			if !asksFor(r, method) {
				return false
			}
			reply := recorded(w.Node, r)
			frozen.CompareAndSwap(nil, &reply)
			_, _ = out.Write(*frozen.Load())
			return true
		})
		e.look(t)
		w.pass(3 * time.Minute)
		o, _, err := e.Watch(t.Context(), e.view, e.cursor)
		if errors.Is(err, chains.ErrBehind) != (asset == "icp") || slices.Contains(o.Unreadable, asset) != (asset == "ckx") {
			t.Errorf("%s is frozen: unreadable %v, %v", asset, o.Unreadable, err)
		}
		probetest.Expect(t, e.Diagnose(t.Context(), e.cursor, w.now()), asset+" blocks", chains.Failed, "lags")
	}
}

// An overloaded subnet answers queries, but lets update calls time out. The other assets wait for each of them.
func TestCustodyStopsAfterAFailedBalanceCall(t *testing.T) {
	w, e := withSequences(t)
	w.fund(t, icpnode.ICP, payee, 1)
	w.pass(5 * time.Second)
	e.look(t)
	ask := chains.Ask{Asset: "ckx"}
	for i := range byte(40) {
		ask.At = append(ask.At, address.Principal([]byte{i, 1}))
	}
	var calls atomic.Int64
	w.setSpoil(func(out http.ResponseWriter, r *http.Request) bool {
		if !asksFor(r, "icrc1_balance_of") {
			return false
		}
		calls.Add(1)
		out.WriteHeader(http.StatusGatewayTimeout)
		return true
	})
	if _, err := e.Custody(t.Context(), e.view, e.cursor, ask); err == nil || calls.Load() == 0 || calls.Load() > 8 {
		t.Errorf("%d calls, want one round of at most 8: %v", calls.Load(), err)
	}
}

func TestTokenThatStatesNoFeeIsUnreadable(t *testing.T) {
	w, e := withSequences(t)
	e.view.Gas = map[string]ledger.GasAsk{"payout": {Chain: param.Name, To: vault, Data: []byte(token)}}
	w.setSpoil(func(out http.ResponseWriter, r *http.Request) bool {
		if !asksFor(r, "icrc1_fee") {
			return false
		}
		out.WriteHeader(http.StatusInternalServerError)
		return true
	})
	if o := e.look(t); len(o.Gas) > 0 || !slices.Equal(o.Unreadable, []string{"ckx"}) {
		t.Errorf("estimates %v, unreadable %v", o.Gas, o.Unreadable)
	}
}
