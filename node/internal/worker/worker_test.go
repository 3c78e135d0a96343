package worker_test

import (
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
)

// A view is believed that consensus vouches for, and that is still there when it does.
// Seen failing with vouched not asked ("unproven") and without the second look ("the
// lie"): it was proved that another state is true.
func TestBelieved(t *testing.T) {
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
