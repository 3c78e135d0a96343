package signing

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/internal/signrules"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/tss"
)

func TestSuspicionSurvivesAFeeBump(t *testing.T) {
	c, b := payingEthereum(t)
	j := plan.Job{Batch: b, Attempt: b.Newest()}
	m, slow := workertest.New(c, c.State.Epoch().Seat(j.Attempt.Roster[0])), j.Attempt.Roster[1]
	synctest.Test(t, func(t *testing.T) {
		var withSlow []bool
		w := NewSigner(m, Needs{
			Sigs: NewSignatures(m, workertest.Notes{}, nil), Sessions: NewSessions(m), Peers: allAlive{}, Accuser: &countBlames{of: map[tss.PartyID]int{}},
			TSS: signFunc(func(ctx context.Context, r tss.Request) ([]tss.Signature, error) {
				withSlow = append(withSlow, slices.Contains(r.Parties, tss.PartyID(slow)))
				return nil, blameAfter(ctx, 2*time.Minute, tss.Deadline, slow)
			}),
		})
		ins, _, _ := w.inputs(c.State, j)
		for _, life := range []time.Duration{3 * time.Minute, time.Second} {
			ctx, bump := context.WithCancel(t.Context())
			time.AfterFunc(life, bump)
			_ = w.runTurns(ctx, j, tasksOf(ins, j.Attempt.M)[0], w.Log()) // The bump ends it.
			j.Attempt.K++
			j.Attempt.Body++
		}
		if !slices.Equal(withSlow, []bool{true, false, false}) {
			t.Errorf("the slow member was a party to these sessions: %v", withSlow)
		}
	})
}

func TestFailingSessionsAreReportedUntilThePayoutIsSigned(t *testing.T) {
	c := backlog(t, 1)
	b := c.Live()[0]
	m, sig := workertest.New(c, c.State.Epoch().Seat(b.Newest().Roster[0])), made(c, b, 0, 0).Sig
	m.Consensus, m.Chains[ledger.Bitcoin] = workertest.Vouching(func() bool { return true }), &utxoSet{Chain: m.Chains[ledger.Bitcoin]}
	synctest.Test(t, func(t *testing.T) {
		var recovered atomic.Bool
		w := NewSigner(m, Needs{
			Sigs: NewSignatures(m, &honestSigner{notes: workertest.Notes{}}, nil), Sessions: NewSessions(m), Peers: allAlive{},
			Observer: failingCheck(""), Approver: failingCheck(""), Accuser: &countBlames{of: map[tss.PartyID]int{}},
			TSS: signFunc(func(ctx context.Context, _ tss.Request) ([]tss.Signature, error) {
				if recovered.Load() {
					return []tss.Signature{sig}, nil
				}
				return nil, blameAfter(ctx, 3*time.Second, tss.Silent)
			}),
		})
		var running sync.WaitGroup
		t.Cleanup(running.Wait)
		began := time.Now()
		running.Go(func() { w.Run(t.Context(), func() {}) })
		if time.Sleep(10 * time.Second); w.Sessions.DelayedSince() != nil {
			t.Error("the first failures were reported as a delay")
		}
		time.Sleep(2 * time.Minute) // The member gives up and begins again.
		if since := w.Sessions.DelayedSince(); since == nil || !since.Equal(began) {
			t.Errorf("delayed since %v, want %v", since, began)
		}
		recovered.Store(true)
		if time.Sleep(15 * time.Second); w.Sessions.DelayedSince() != nil {
			t.Error("the signed payout is still reported as delayed")
		}
	})
}

// After a bump, a transaction with two ECDSA inputs is signed again from its first input.
func TestSuspicionSurvivesTheBumpOfSeveralInputs(t *testing.T) {
	_, b := payingEthereum(t)
	a := b.Newest()
	self, slow := a.Roster[0], a.Roster[1]
	var s setbacks
	for input := range 2 {
		ts := signrules.NewTurns(self, a)
		ts.Fail(signrules.Call{From: self}, &tss.Blame{Reason: tss.Deadline, Culprits: []tss.PartyID{tss.PartyID(slow)}})
		s.record(b.ID, input, ts.Suspects(), time.Now())
	}
	ts := signrules.NewTurns(self, a)
	ts.Inherit(s.suspects(b.ID, 0))
	var chosen []ledger.MemberID
	_, _ = ts.Step(nil, false, func(c signrules.Call) error { chosen = ts.Committee(c.Turn); return nil })
	if slices.Contains(chosen, slow) {
		t.Error("the first turn after the bump includes the member that stalled both inputs")
	}
}

func TestRefusalIsAnObstacleUntilItIsLiftedOrThePayoutIsSigned(t *testing.T) {
	c, b := plantest.Paying(t)
	var w Sessions
	expect := func(want string) {
		t.Helper()
		got := ""
		for _, o := range w.Refused() {
			got += o.Cause + " on " + o.Chain + ": " + o.Text
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	w.setbacks.checked(b, &refusal{checkSolvency, errors.New("no balance")})
	expect("")
	w.setbacks.checked(b, &refusal{checkFence, errors.New("an endpoint failed")})
	expect(fmt.Sprintf("chain on btc: batch %d fails the fence check", b.ID))
	w.setbacks.checked(b, nil)
	expect("")
	w.setbacks.checked(b, fmt.Errorf("%w: local limit", errPolicy))
	w.setbacks.update(c.State, map[uint64]bool{b.ID: true}, time.Now())
	expect(fmt.Sprintf("limit on btc: batch %d: refusing to sign: local limit", b.ID))
	w.setbacks.update(c.State, nil, time.Now())
	expect("")
}
