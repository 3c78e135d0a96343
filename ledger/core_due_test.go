package ledger

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/internal/committee"
)

// A key generation that nobody gives up on, though one member lost its part, is
// tried again at its deadline: before there is an epoch with keys too.
func TestKeygenDeadline(t *testing.T) {
	c := newCluster(t)
	c.tick(1000)
	c.tick(1000)
	first := c.nextKey(KeyECDSA1)
	if first.Try != 1 {
		t.Fatalf("planned %+v", first)
	}
	for range 2 * committee.KeygenMillis / 5000 {
		c.tick(5000)
	}
	if k := c.nextKey(KeyECDSA1); k.Try < 2 || k.Batch != first.Batch {
		t.Errorf("after the deadline: %+v", k)
	}
}
