package signing

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/tss"
)

// The node restarts after it has stored a signature and before it has sent it (spec: outflows §2.4, C5). Its record
// of the signature, including the parties, survives both the restart and package tss's own record of the same
// attempt.
func TestCrashC05_SignatureRecordIsKept(t *testing.T) {
	c := plantest.New(t)
	ks := workertest.Keystore(c, 0)
	w := NewSignatures(workertest.New(c, 0), ks, nil)
	s := Signature{Batch: 7, Body: 0, Attempt: 0, Turn: 2, Parties: []ledger.MemberID{w.Self(), {9}}, Sig: tss.Signature{R: [32]byte{1}, S: [32]byte{2}}}
	if err := ks.SaveSignatures(s.Batch, s.Attempt, map[uint16][]byte{uint16(s.Input): []byte("the signing room's")}); err != nil {
		t.Fatal(err)
	}
	if err := w.add(s); err != nil {
		t.Fatal(err)
	}
	clear(w.sigs) // the batch is settled, or the node restarted
	got, ok := w.get(s.key())
	if !ok || !slices.Equal(got.Parties, s.Parties) || got.Sig != s.Sig || got.Turn != s.Turn {
		t.Errorf("kept %+v, %v; want %+v", got, ok, s)
	}
	other := s
	other.Turn, other.Sig.R = 3, [32]byte{3}
	if err := w.add(other); err != nil {
		t.Fatal(err)
	}
	if got, _ := w.get(s.key()); got.Turn != s.Turn {
		t.Error("a later signature of the same bytes took the first one's place")
	}
	if _, ok := w.get(inputKey{batch: 7, body: 1}); ok {
		t.Error("another transaction of the batch has a signature nobody made")
	}
}

// deaf is a set of members that accept a signature only at the second request.
type deaf struct {
	mu    sync.Mutex
	asked map[ledger.MemberID]int
}

func (d *deaf) Request(_ context.Context, to p2p.ID, kind byte, _ []byte) ([]byte, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.asked[to]++; kind != worker.RequestSignature || d.asked[to] < 2 {
		return nil, errors.New("not reached")
	}
	return nil, nil
}

// A signature is sent to every other member until it accepts, and then not again. After a restart it is sent once
// more.
func TestSignaturesAreShared(t *testing.T) {
	c, b := plantest.Paying(t)
	self := workertest.New(c, 0)
	s := made(c, b, 0, 0)
	s.Parties = []ledger.MemberID{self.ID}
	kept := workertest.Notes{}
	for _, life := range []string{"that signed", "after a restart"} {
		synctest.Test(t, func(t *testing.T) {
			others := &deaf{asked: map[ledger.MemberID]int{}}
			w := NewSignatures(self, kept, others)
			if life == "that signed" {
				w.keep(plan.Job{Batch: b, Attempt: b.Newest()}, task{{}}, s.Parties, tss.Request{Session: tss.SessionID(s.Session), Turn: uint16(s.Turn)}, []tss.Signature{s.Sig})
			}
			ctx, stop := context.WithCancel(t.Context())
			done := make(chan struct{})
			go func() { defer close(done); w.Share(ctx, func() {}) }()
			time.Sleep(10 * time.Second)
			stop()
			<-done
			for _, m := range c.State.Epoch().Members {
				want := 2
				if m.ID == self.ID {
					want = 0
				}
				if others.asked[m.ID] != want {
					t.Errorf("the life %s: %s was asked %d times, want %d", life, m.Name, others.asked[m.ID], want)
				}
			}
		})
	}
}

// A test signature of the next epoch is sent to all members of that epoch, because each must attest it. A payout's
// signature is sent to the current members.
func TestSignaturesReachTheNextEpoch(t *testing.T) {
	member := func(b byte) ledger.Member { return ledger.Member{ID: ledger.MemberID{b}} }
	v := &ledger.State{
		Epochs: []ledger.Epoch{{}, {Number: 1, Members: []ledger.Member{member(1), member(2), member(3)}}},
		Next:   &ledger.NextEpoch{Epoch: ledger.Epoch{Number: 2, Members: []ledger.Member{member(1), member(2), member(4)}}},
	}
	self := ledger.MemberID{1}
	todo := receivers(v, self, ledger.Attempt{Epoch: 2, Roster: []ledger.MemberID{{1}, {2}}})
	if !todo[ledger.MemberID{4}] || !todo[ledger.MemberID{2}] || todo[ledger.MemberID{1}] {
		t.Errorf("a test signature goes to %v", todo)
	}
	if todo := receivers(v, self, ledger.Attempt{Epoch: 1, Roster: []ledger.MemberID{{1}, {2}}}); todo[ledger.MemberID{4}] || !todo[ledger.MemberID{3}] {
		t.Errorf("a payment's goes to %v", todo)
	}
}
