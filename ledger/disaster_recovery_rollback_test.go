package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// Before version 4, dropping a rollback stored an empty batch 0, which every later resharing took for
// its own. The recovery then never got new key shares.
func TestRecoveryDuringARollback(t *testing.T) {
	c := seated(t)
	first := c.State.Epoch()
	c.Carried(Proposal{Kind: ProposeRefresh, Text: "because", Seats: &Seats{Row: first.Row()}})
	c.refreshed()
	c.Carried(Proposal{Kind: ProposeRollback, Text: "because", Seats: &Seats{Row: first.Row(), Epoch: first.Number}})
	if c.State.Opening == nil {
		t.Fatal("the rollback is not being activated")
	}
	c.quenched()
	c.refreshed()
	if Has(&c.State.Batches, 0) || c.State.KeepsQuenchedShares() {
		t.Errorf("the recovery has no new key shares, and batch 0 is %+v", At(&c.State.Batches, 0))
	}
}
