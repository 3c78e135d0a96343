package signing

import (
	"slices"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

func TestSchedule(t *testing.T) {
	const deadline = 300_000
	var all []candidate
	planned := map[plan.AttemptKey]bool{}
	add := func(n int, kind ledger.Batch, a ledger.Attempt) {
		for range n {
			kind.ID, a.Deadline = uint64(len(all)), deadline
			all = append(all, candidate{Job: plan.Job{Batch: kind, Attempt: a}})
			planned[all[kind.ID].Key()] = true
		}
	}
	add(20, ledger.Batch{Kind: ledger.BatchPay, Chain: ledger.Ethereum}, ledger.Attempt{})
	taproot := ledger.Attempt{Bitcoin: &ledger.BitcoinTx{Inputs: []ledger.BitcoinIn{{Taproot: true}}}}
	add(16, ledger.Batch{Kind: ledger.BatchPay, Chain: ledger.Bitcoin}, taproot)
	add(5, ledger.Batch{Kind: ledger.BatchTest}, ledger.Attempt{})
	var s schedule
	now := time.Unix(0, 0)
	step := func(what string, wait time.Duration, ledgerMillis uint64, want ...uint64) {
		t.Helper()
		now = now.Add(wait)
		var got []uint64
		for _, j := range s.admit(all, planned, ledgerMillis, now) {
			got, all[j.Batch.ID].running = append(got, j.Batch.ID), true
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: began %v, want %v", what, got, want)
		}
	}
	first := []uint64{0, 1, 2, 3}
	for id := range uint64(21) {
		first = append(first, 20+id)
	}
	step("four ECDSA attempts, sixteen of FROST and all test signatures", 0, 0, first...)
	step("a full window", time.Second, 0)
	all[15].called, all[16].called = true, true
	step("calls", time.Second, 0, 15, 16)
	all[0].signatures++
	step("three attempts have stalled, and the called ones delay no older one", placeLease, 0, 4, 5, 6)
	step("the attempts are about to be replaced", placeLease, deadline-1)
	step("they were not replaced", 0, deadline+1, 7, 8, 9, 10)
	all, planned = nil, nil
	if step("nothing is planned", 0, 0); len(s.leases) != 0 {
		t.Errorf("%d leases are kept", len(s.leases))
	}
}

func TestABusyMachineBeginsFewerAttempts(t *testing.T) {
	for work, want := range map[time.Duration][]int{ // at once, and after each further lease
		time.Second:    {4, 8, 12},
		2 * normalWork: {2, 2, 4},
		time.Hour:      {1, 1, 1, 1, 1, 1, 1, 1, 2},
	} {
		var all []candidate
		planned := map[plan.AttemptKey]bool{}
		for id := range uint64(16) {
			all = append(all, candidate{Job: plan.Job{Batch: ledger.Batch{ID: id, Kind: ledger.BatchPay, Chain: ledger.Ethereum}}})
			planned[all[id].Key()] = true
		}
		all[15].called = true
		s := schedule{work: work}
		for i, oldest := range want {
			for _, j := range s.admit(all, planned, 0, time.Unix(0, 0).Add(time.Duration(i)*placeLease)) {
				all[j.Batch.ID].running = true
			}
			for id, c := range all {
				if c.running != (id < oldest || c.called) {
					t.Errorf("with %v for a signature, after %d leases: attempt %d is running: %v", work, i, id, c.running)
				}
			}
		}
	}
}

type allAliveBut p2p.ID

func (down allAliveBut) Alive(m p2p.ID) bool { return m != p2p.ID(down) }

func TestASlowPeerShrinksTheWindowOnlyIfItIsNeeded(t *testing.T) {
	c, _ := plantest.Paying(t)
	for down, want := range map[allAliveBut]time.Duration{{}: time.Second, allAliveBut(plantest.IDOf(c.Keys[1])): 25 * time.Second} {
		w := NewSigner(workertest.New(c, 0), Needs{Peers: down, ECDSAWork: func() time.Duration { return time.Second }})
		w.lastECDSA.Store(int64(100 * time.Second))
		if got := w.work(c.State); got != want {
			t.Errorf("a signature counts as %v of work, want %v", got, want)
		}
	}
}
