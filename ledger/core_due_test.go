package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/internal/committee"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// A key generation that nobody gives up on, though one member lost its part, is
// tried again at its deadline: before there is an epoch with keys too.
func TestKeygenDeadline(t *testing.T) {
	c := NewCluster(t)
	c.Tick(1000)
	c.Tick(1000)
	first := c.NextKey(KeyECDSA1)
	if first.Try != 1 {
		t.Fatalf("planned %+v", first)
	}
	for range 2 * committee.KeygenMillis / 5000 {
		c.Tick(5000)
	}
	if k := c.NextKey(KeyECDSA1); k.Try < 2 || k.Batch != first.Batch {
		t.Errorf("after the deadline: %+v", k)
	}
}

func TestTrySecondsOnlyExtendTheFirstKeyGeneration(t *testing.T) {
	for _, k := range []struct{ version, seconds, want uint64 }{{3, 3_600, 600}, {4, 3_600, 3_600}, {4, 45, 600}} {
		c := NewCluster(t, func(g *Genesis) {
			g.Version, g.Params.TrySeconds, g.Params.ReshareSeconds = k.version, k.seconds, 3*k.seconds
		})
		for c.State.Next == nil {
			c.Tick(1000)
		}
		b, _ := c.State.Batches.Get(c.NextKey(KeyECDSA1).Batch)
		if got := (b.Newest().Deadline - c.State.Millis) / 1000; got > k.want || got < k.want-1 {
			t.Errorf("%+v: the try lasts %d s", k, got)
		}
	}
}
