package ledger

import "testing"

// Before version 4, dropping a rollback stored an empty batch 0, which every later resharing took for
// its own. The recovery then never got new key shares.
func TestRecoveryDuringARollback(t *testing.T) {
	c := seated(t)
	first := c.s.Epoch()
	c.carried(Proposal{Kind: ProposeRefresh, Text: "because", Seats: &Seats{Row: first.Row()}})
	c.refreshed()
	c.carried(Proposal{Kind: ProposeRollback, Text: "because", Seats: &Seats{Row: first.Row(), Epoch: first.Number}})
	if c.s.Opening == nil {
		t.Fatal("the rollback is not being activated")
	}
	c.quenched()
	c.refreshed()
	if c.s.Batches.has(0) || c.s.keepsQuenchedShares() {
		t.Errorf("the recovery has no new key shares, and batch 0 is %+v", c.s.Batches.at(0))
	}
}
