package icp_test

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/testnet/icpnode"
)

func (w *world) asStranger(t *testing.T, ledger string, act icpnode.StrangerAct, account string, units uint64) {
	t.Helper()
	if err := w.AsStranger(ledger, act, account, units); err != nil {
		t.Error(err)
	}
}

// dustDuringCalls pays the vault while the subnet executes each call, until the test ends.
func (w *world) dustDuringCalls(t *testing.T, ledger string, units uint64) {
	w.setSpoil(func(_ http.ResponseWriter, r *http.Request) bool {
		if strings.HasSuffix(r.URL.Path, "/call") {
			w.asStranger(t, ledger, icpnode.Transfer, vault, units)
			w.pass(2 * time.Second)
		}
		return false
	})
	t.Cleanup(func() { w.setSpoil(nil) })
}

// oldDustAndNewAccount returns a follower that has read some dust of a token, followed by more than a
// window of ICP's blocks, and that now learns of a new account.
func oldDustAndNewAccount(t *testing.T, dust int) (*world, *eye) {
	w, e := withSequences(t)
	for range 300 {
		w.fund(t, icpnode.ICP, payee, 1)
	}
	e.look(t)
	for range dust {
		w.pass(time.Second)
		w.fund(t, icpnode.Token, vault, 1)
	}
	w.pass(5 * time.Second)
	e.look(t)
	for range 150 {
		w.fund(t, icpnode.ICP, payee, 1)
	}
	w.pass(5 * time.Second)
	if o := e.look(t); len(o.Unreadable) > 0 {
		t.Fatalf("setup: %v is unreadable", o.Unreadable)
	}
	e.view.Watched = withAccount{e.view.Watched, deposit(1).ID}
	return w, e
}

// withAccount adds one address after those that are already registered.
type withAccount struct {
	chains.Watched
	id string
}

func (w withAccount) Registered() uint64 { return w.Watched.Registered() + 1 }

func (w withAccount) Number(n uint64) (string, bool) {
	if n == w.Watched.Registered() {
		return w.id, true
	}
	return w.Watched.Number(n)
}

func (w withAccount) From(id string) (uint64, bool) {
	if id == w.id {
		return 450, true
	}
	return w.Watched.From(id)
}

func TestOldDustDoesNotMultiplyRequests(t *testing.T) {
	w, e := oldDustAndNewAccount(t, 99)
	before := w.asked
	e.look(t)
	if n := w.asked - before; n > 200 {
		t.Errorf("one step took %d requests", n)
	}
}

func TestDustDuringABalanceCallMakesItApproximate(t *testing.T) {
	for asset, canister := range map[string]string{"icp": icpnode.ICP, "ckx": icpnode.Token} {
		for _, units := range []uint64{0, 1} {
			w, e := withSequences(t)
			ask := chains.Ask{Asset: asset, Height: w.fund(t, icpnode.ICP, payee, 1)}
			w.pass(5 * time.Second)
			w.fund(t, icpnode.ICP, payee, 1)
			w.pass(5 * time.Second)
			e.look(t)
			w.dustDuringCalls(t, canister, units)
			if _, err := e.Custody(t.Context(), e.view, e.cursor, ask); errors.Is(err, chains.ErrNoBalance) != (units > 0) {
				t.Errorf("the exact balance of %s beside transfers of %d: %v", asset, units, err)
			}
			ask.Approximate = true
			if h, err := e.Custody(t.Context(), e.view, e.cursor, ask); err != nil || h.Amount != fixed.New(100_0000_0000+units) || h.Approximate != (units > 0) {
				t.Errorf("%s beside transfers of %d: %+v, %v", asset, units, h, err)
			}
		}
	}
}

func TestBurstOfBlocksDoesNotStopReconciliation(t *testing.T) {
	w, e := withSequences(t)
	height := w.fund(t, icpnode.ICP, payee, 1)
	e.look(t)
	for range 145 {
		w.fund(t, icpnode.ICP, payee, 0)
	}
	w.pass(5 * time.Second)
	e.look(t)
	for _, asset := range []string{"icp", "ckx"} {
		if h, err := e.Custody(t.Context(), e.view, e.cursor, chains.Ask{Asset: asset, Height: height}); err != nil || h.Amount != fixed.New(100_0000_0000) {
			t.Errorf("custody is %s, %v", h.Amount, err)
		}
	}
}

// The certified time of ICP's subnet is a second behind that of the token's subnet.
func TestSteadyDustDoesNotHideAToken(t *testing.T) {
	w, e := withSequences(t)
	e.look(t)
	w.Ahead(time.Second)
	w.fund(t, icpnode.Token, vault, 777)
	var queries atomic.Int64
	w.setSpoil(func(http.ResponseWriter, *http.Request) bool {
		queries.Add(1)
		w.pass(100 * time.Millisecond)
		return false
	})
	for range 20 {
		w.pass(2 * time.Second)
		w.fund(t, icpnode.Token, vault, 1)
		if slices.ContainsFunc(e.look(t).Inflows, func(in chains.Seen) bool { return in.Fact.Amount == fixed.New(777) }) {
			return
		}
	}
	t.Errorf("a deposit is not reported after 20 steps and %d queries", queries.Load())
}

func TestStrangersBlocksOfAToken(t *testing.T) {
	w, e := withSequences(t)
	before := len(e.look(t).Inflows)
	w.asStranger(t, icpnode.Token, icpnode.Approve, vault, 1<<62)
	w.asStranger(t, icpnode.Token, icpnode.Transfer, vault, 0)
	w.asStranger(t, icpnode.Token, icpnode.TransferFrom, vault, 7)
	w.pass(5 * time.Second)
	o := e.look(t)
	paid := slices.ContainsFunc(o.Inflows, func(in chains.Seen) bool { return in.Fact.Amount == fixed.New(7) })
	if len(o.Unreadable) > 0 || len(o.Spends) > 0 || len(o.Inflows) != before+1 || !paid {
		t.Errorf("unreadable %v, spends %+v, arrivals %+v", o.Unreadable, o.Spends, o.Inflows)
	}
}
