package icp_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/testnet/icpnode"
)

// After a lost reply, the same envelope is sent again. After its expiry, the blocks decide the outcome.
func TestFault42_ReplyLost(t *testing.T) {
	w := newWorld(t)
	one := w.plan(3, 0, nil)
	e := w.eye(t, anchor(one))
	raw := finished(t, e.Chain, one)
	w.setSpoil(func(out http.ResponseWriter, r *http.Request) bool { // The call executes, but its reply is lost.
		if !strings.HasSuffix(r.URL.Path, "/call") {
			return false
		}
		w.Node.ServeHTTP(httptest.NewRecorder(), r)
		out.WriteHeader(http.StatusBadGateway)
		return true
	})
	if err := e.Broadcast(context.Background(), raw); !errors.Is(err, chains.ErrTransport) {
		t.Fatalf("a lost answer: %v", err)
	}
	w.setSpoil(nil)
	for range 2 {
		if err := e.Broadcast(context.Background(), raw); err != nil {
			t.Fatalf("again: %v", err)
		}
	}
	// A retry that was signed before the block was seen has the same arguments, and pays nothing.
	w.pass(time.Minute)
	two := w.plan(3, 1, func(p *ledger.NumberedTx) { p.Created = one.Numbered.Created })
	if err := e.Broadcast(context.Background(), finished(t, e.Chain, two)); !errors.Is(err, chains.ErrAnchorSpent) {
		t.Fatalf("retry: %v", err)
	}
	w.pass(time.Hour)
	if err := e.Broadcast(context.Background(), raw); !errors.Is(err, chains.ErrAnchorSpent) {
		t.Errorf("beyond its time: %v", err)
	}
	e.view.Anchors = []chains.Anchor{anchor(two)}
	s, ok := e.spend(t, anchor(one).Name)
	want := chains.SeenSpend{
		Anchor: anchor(one).Name, Batch: 103, Attempt: 1, Height: 1, Block: s.Block, Depth: 1, TxID: "1",
		Final: true, Outcome: ledger.OutcomePaid, Fee: fixed.New(10_000),
	}
	if !ok || s != want || s.Block == "" {
		t.Errorf("saw %+v, want %+v", s, want)
	}
	if got := w.holds(t, payee); got != one.Numbered.Amount {
		t.Errorf("paid %s", got)
	}
}

// A call fails with BadFee and is proven unpaid after its expiry. A new transfer with the new fee then pays once.
func TestFault43_FeeChangesBeforeTheCallRuns(t *testing.T) {
	w := newWorld(t)
	one := w.plan(3, 0, nil)
	e := w.eye(t, anchor(one))
	w.Slow(true)
	raw := finished(t, e.Chain, one)
	if err := e.Broadcast(context.Background(), raw); err != nil {
		t.Fatalf("a call that waits: %v", err)
	}
	if err := w.SetFee(icpnode.ICP, 20_000); err != nil {
		t.Fatal(err)
	}
	w.Slow(false)
	if err := e.Broadcast(context.Background(), raw); !errors.Is(err, chains.ErrTooCheap) {
		t.Fatalf("too low a fee: %v", err)
	}
	w.pass(5*time.Minute - 2*time.Millisecond) // the envelope's life, and the margin after it
	if s, ok := e.spend(t, anchor(one).Name); ok {
		t.Fatalf("to the last moment a copy may run: %+v", s)
	}
	w.pass(2 * time.Millisecond)
	s, ok := e.spend(t, anchor(one).Name)
	if want := (chains.SeenSpend{Anchor: anchor(one).Name, Batch: 103, Final: true, Outcome: ledger.OutcomeExpired}); !ok || s != want {
		t.Fatalf("saw %+v, want %+v", s, want)
	}
	two := w.plan(4, 0, func(p *ledger.NumberedTx) { p.Fee = fixed.New(20_000) })
	e.view.Anchors = []chains.Anchor{anchor(two)}
	if err := e.Broadcast(context.Background(), finished(t, e.Chain, two)); err != nil {
		t.Fatal(err)
	}
	if s, _ := e.spend(t, anchor(two).Name); s.Outcome != ledger.OutcomePaid || s.Fee != fixed.New(20_000) {
		t.Errorf("saw %+v", s)
	}
	if got := w.holds(t, payee); got != two.Numbered.Amount {
		t.Errorf("paid %s", got)
	}
}

// A node that was restored from old data must not pay again. Both its follower and Consumed report the
// payments that its ledger does not know.
func TestFault63_OlderThanTheLastPayouts(t *testing.T) {
	w := newWorld(t)
	e := w.eye(t)
	e.view.Sequence = func(sender string) (uint64, bool) { return 3, sender == vault }
	e.look(t)
	for number := range uint64(5) {
		if err := e.Broadcast(context.Background(), finished(t, e.Chain, w.plan(number, 0, nil))); err != nil {
			t.Fatal(err)
		}
	}
	var seen []string
	for _, s := range e.look(t).Spends {
		if !s.Foreign || !s.Final || s.Batch != 0 {
			t.Errorf("saw %+v", s)
		}
		seen = append(seen, s.Anchor)
	}
	next := []string{ledger.NumberedAnchor(vault, 3), ledger.NumberedAnchor(vault, 4)} // the batches' anchor names
	if !slices.Equal(seen, next) {
		t.Errorf("saw %v, want %v", seen, next)
	}
	gone, err := w.adapter(t).Consumed(context.Background(), append(slices.Clone(next), ledger.NumberedAnchor(vault, 5), ledger.NumberedAnchor(payee, 3)))
	if err != nil || !slices.Equal(gone, next) {
		t.Errorf("consumed %v, %v", gone, err)
	}
}

// A retry invalidates an earlier proof of expiry, because a batch has expired only when its newest attempt has.
func TestFault64_RetryIsPlannedMeanwhile(t *testing.T) {
	w := newWorld(t)
	one := w.plan(3, 0, nil)
	e := w.eye(t, anchor(one))
	w.pass(5 * time.Minute)
	if s, _ := e.spend(t, anchor(one).Name); s.Outcome != ledger.OutcomeExpired || s.Attempt != 0 {
		t.Fatalf("saw %+v", s)
	}
	two := w.plan(3, 1, func(p *ledger.NumberedTx) { p.Created = one.Numbered.Created })
	e.view.Anchors = []chains.Anchor{anchor(two)}
	if s, ok := e.spend(t, anchor(one).Name); ok {
		t.Fatalf("a retry lives: %+v", s)
	}
	if err := e.Broadcast(context.Background(), finished(t, e.Chain, two)); err != nil {
		t.Fatal(err)
	}
	w.pass(5 * time.Minute)
	if s, _ := e.spend(t, anchor(one).Name); s.Outcome != ledger.OutcomePaid || s.Attempt != 1 {
		t.Errorf("saw %+v", s)
	}
}
