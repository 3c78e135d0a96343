package worker_test

import (
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
)

// Proven accepts a state only if consensus vouches for it and it is still the current state afterwards. Otherwise
// consensus may have verified another state.
func TestProven(t *testing.T) {
	n := workertest.At(nil)
	lie, truth := &ledger.State{Height: 8}, &ledger.State{Height: 9}
	n.Show(lie)
	n.Consensus = workertest.Vouching(func() bool { return false })
	if _, _, ok := worker.Proven(n); ok {
		t.Error("a state that is unproven is believed")
	}
	n.Consensus = workertest.Vouching(func() bool { n.Show(truth); return true })
	if v, _, ok := worker.Proven(n); !ok || v != truth {
		t.Errorf("the lie of height %d is believed: %t", v.Height, ok)
	}
}
