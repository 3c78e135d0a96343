package signing

import (
	"slices"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan"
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
