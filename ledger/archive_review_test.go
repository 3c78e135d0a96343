package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// Under version 3, a disaster recovery that drops a rollback closes batch 0, which has no attempts (DroppedRollback).
func TestArchivingPassesOverBatchZero(t *testing.T) {
	c, _ := usedCluster(t, UnderRules(3))
	CommitteeOf(c.State).CloseBatch(0)
	c.Restart()
	c.Broken = true
	c.VoteRules(4)
	archived(c)
	c.Later(2 * core.HourMillis)
	if c.State.Archive.Segments == 0 || c.State.Panics.Count > 0 {
		t.Errorf("%d segments and %d panics, and %d records are left", c.State.Archive.Segments, c.State.Panics.Count, records(c.State))
	}
}

// A finished transfer may add 64 bytes to the snapshot, and docs/security.md promises at most one tombstone.
func TestABumpedPayoutLeavesOneTombstone(t *testing.T) {
	c, w := usedCluster(t, UnderRules(4))
	archived(c)
	c.Refresh()
	before := c.State.Tombstones.Len()
	o := c.WithdrawBTC(w, "1000000")
	c.Tick(1_000)
	for range 2 {
		c.Mine(Bitcoin, 6)
		c.RefreshFees()
		c.Refresh()
		c.Tick(1_000)
	}
	bodies := c.BatchOf(o.ID).Bodies()
	if bodies < 2 {
		t.Fatalf("no fee bump: %+v", c.BatchOf(o.ID))
	}
	c.Settle()
	archived(c)
	if left := c.State.Tombstones.Len() - before; Has(&c.State.Outflows, o.ID) || left > 1 {
		t.Errorf("one payout with %d transactions leaves %d tombstones of 36 bytes", bodies, left)
	}
}

// Two members know an old gift and two do not. The first three reports decide, so the figure alternates.
func TestAnOldGiftIsAnnouncedOnce(t *testing.T) {
	c, _, _ := Lent(t, UnderRules(4))
	var figures []string
	for _, members := range [][]int{{0, 1, 2}, {0, 2, 3}, {0, 1, 2}} {
		k := c.Asked("btc")
		for _, i := range members {
			c.Say(i, KindBalance, BalanceFact{
				Asset: "btc", Asked: k.Asked, Height: k.Height, Block: "b", Amount: Num("100000000"), Strangers: Num([]string{"5000", "5000", "0", "0"}[i]),
			})
		}
		figures = append(figures, At(&c.State.Solvency, "btc").Unattributed.String())
	}
	if figures[0] != figures[1] && figures[1] != figures[2] {
		t.Errorf("the unattributed amount is %v in turn, and each rise is an event", figures)
	}
}
