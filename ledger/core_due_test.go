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
