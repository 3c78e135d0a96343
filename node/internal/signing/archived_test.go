package signing

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/tss"
	"github.com/coffer-network/coffer/tss/keystore"
)

// A member that restores from a snapshot never sees its batch as done. It forgets a batch that is missing below
// NextBatch, and keeps one that a ledger has not reached.
func TestMissingBatchIsDoneOnlyBelowNextBatch(t *testing.T) {
	c, b := plantest.Paying(t)
	j, s := plan.Job{Batch: b, Attempt: b.Newest()}, made(c, b, 0, 0)
	for _, archived := range []bool{true, false} {
		without := plantest.Running(t).State
		if without.NextBatch = b.ID; archived {
			without.NextBatch++
		}
		m := workertest.New(c, 0)
		synctest.Test(t, func(t *testing.T) {
			sigs := NewSignatures(m, workertest.Notes{}, &deaf{asked: map[ledger.MemberID]int{}})
			w, sender := NewSigner(m, Needs{Sigs: sigs, Sessions: NewSessions(m)}), NewBroadcaster(m, sigs)
			approver := &Approver{refusals: map[plan.AttemptKey]ledger.Refusal{j.Key(): {}}}
			sigs.keep(j, task{{}}, s.Parties, tss.Request{}, []tss.Signature{s.Sig})
			w.Sessions.GiveUp(b.ID, 0)
			w.failedAt[j.Key()] = time.Now()
			sender.noteTooCheap(s.key(), true)
			if _, err := sender.assemble(m.Chains[b.Chain], b.ID, j.Attempt); err != nil {
				t.Fatal(err)
			}

			m.Show(without)
			w.forget(without)
			sender.forget(without)
			ctx, stop := context.WithTimeout(t.Context(), time.Second)
			defer stop()
			sigs.Share(ctx, func() {})
			for what, kept := range map[string]int{
				"signatures": len(sigs.sigs), "unshared signatures": len(sigs.unshared), "failures": len(w.failedAt),
				"abandoned attempts": len(w.Sessions.GivenUp(without)), "refusals": len(approver.Refusals(without)),
				"cheap transactions": len(sender.TooCheap()), "assembled transactions": len(sender.assembled),
			} {
				if (kept == 0) != archived {
					t.Errorf("archived %t: %d %s are kept", archived, kept, what)
				}
			}
			// Without an error, the sender stops repeating its signature.
			if err := sigs.takeAll(p2p.ID(plantest.IDOf(c.Keys[1])), s); (err == nil) != archived {
				t.Errorf("archived %t: a peer's signature: %v", archived, err)
			}
		})
	}
}

// After a disaster recovery, the keystore may hold another transaction's signature under a new batch's number.
func TestSignatureOfAReusedBatchNumberDoesNotCount(t *testing.T) {
	lost, old := payingEthereum(t)
	c, b := plantest.Paying(t)
	stale := made(lost, old, 0, 0)
	stale.Batch = b.ID
	w := NewSignatures(workertest.New(c, 0), workertest.Notes{stale.key().name(): ledger.Marshal(stale)}, nil)
	if w.count(b.ID, b.Newest()) != 0 {
		t.Error("the signature of the lost history counts")
	}
}

// The keystore needs the time of the plan to forget a session, and the member gives up if it may have done so.
func TestAttemptBelowTheWatermarkIsGivenUp(t *testing.T) {
	c, b := plantest.Paying(t)
	j := plan.Job{Batch: b, Attempt: b.Newest()}
	m := workertest.New(c, c.State.Epoch().Seat(j.Attempt.Roster[0]))
	m.Consensus, m.Chains[b.Chain] = workertest.Vouching(func() bool { return true }), &consuming{Chain: m.Chains[b.Chain]}
	var dates []uint64
	w := NewSigner(m, Needs{
		Sigs: NewSignatures(m, workertest.Notes{}, nil), Sessions: NewSessions(m), Peers: allAlive{}, Observer: failingCheck(""), Approver: failingCheck(""),
		TSS: signFunc(func(_ context.Context, r tss.Request) ([]tss.Signature, error) {
			dates = append(dates, r.PlannedMillis)
			return nil, keystore.ErrSessionExpired
		}),
	})
	w.runJob(t.Context(), j)
	if len(dates) != 1 || dates[0] != j.Attempt.Millis || len(w.Sessions.GivenUp(c.State)) != 1 {
		t.Errorf("sessions dated %v, attempts given up: %v", dates, w.Sessions.GivenUp(c.State))
	}
}
