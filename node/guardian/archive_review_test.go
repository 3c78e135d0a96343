package guardian

import (
	"os"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

// paidAfterATheft returns a guardian that has replayed a payout of 0.1 BTC after its snapshot, and its archiving.
func paidAfterATheft(t *testing.T) (*servedCluster, *Guardian, ledger.AccountID) {
	c := newServedCluster(t)
	g, w, account := c.funded()
	c.ok(g.Judge("a test"))
	batch := c.payOut(w)
	c.look(g)
	c.archiveBatch(batch)
	c.look(g)
	c.expectClaim(g, account, 90_000_000)
	return c, g, account
}

// expectDeduction accepts a guardian that refuses, but not one that would sign with another deduction.
func (c *servedCluster) expectDeduction(g *Guardian, account ledger.AccountID, sats uint64) {
	c.t.Helper()
	if got, err := g.claimsIn(g.books); err == nil && got.incomplete == nil && got.deductions[account].current != sats {
		c.t.Errorf("the guardian would sign with a deduction of %d sats, expected %d", got.deductions[account].current, sats)
	}
}

func TestALostSegmentIsNoticed(t *testing.T) {
	c, g, account := paidAfterATheft(t)
	c.ok(os.RemoveAll(g.at(archiveDir)))
	c.expectDeduction(c.reopen(g), account, 10_000_000)
}

// Operators copy files from other guardians, and docs/guardians.md says that the commands verify them.
func TestACopiedSegmentOutsideAGapIsVerified(t *testing.T) {
	c, g, account := paidAfterATheft(t)
	full, err := g.withArchived(g.books, g.latest())
	c.ok(err)
	forged := &ledger.Segment{Height: g.latest().Height}
	for _, o := range full.Outflows.All() {
		o.Account = "somebody else"
		forged.Outflows = append(forged.Outflows, o)
	}
	c.ok(g.storeSegments([]*ledger.Segment{forged}))
	c.expectDeduction(g, account, 10_000_000)
}

// A later deposit offsets a payout. The guardian must not sign without one that was archived in a gap.
func TestADepositInAGapStillOffsetsAPayout(t *testing.T) {
	c := newServedCluster(t)
	g, w, account := c.funded()
	c.ok(g.Judge("a test"))
	batch := c.payOut(w)
	c.look(g)
	deposit := c.deposit(account, "btc", "4000000")
	c.minute()
	c.minute()
	c.archiveBatch(batch)
	if _, kept := c.State.Inflows.Get(deposit); kept || !c.State.Counted(deposit) {
		t.Fatal("the deposit was not archived")
	}
	c.set(func() { c.noLog = true })
	c.look(g)
	if g.latest().Archive != c.State.Archive {
		t.Fatal("the guardian has not crossed the gap")
	}
	c.expectDeduction(g, account, 6_000_000)
}

// The guardian has the batch, and its own node has shown the payment as final, before the members attest that.
func TestAPayoutSeenBeforeAGapStaysDeducted(t *testing.T) {
	c := newServedCluster(t)
	g, w, account := c.funded()
	c.ok(g.Judge("a test"))
	batch := c.State.NextBatch
	c.withdraw(w)
	c.Tick(1_000)
	c.round()
	c.Tick(60_000)
	c.publish()
	c.chains[ledger.Bitcoin].Mine(20)
	c.look(g)
	if got, err := g.claimsIn(g.books); err != nil || got.deductions[account].paid != 10_000_000 || g.latest().BatchDone(batch) {
		t.Fatalf("the payout is not paid and open: %+v, %v", got.deductions, err)
	}
	c.minute()
	c.minute()
	c.archiveBatch(batch)
	c.set(func() { c.noLog = true })
	c.look(g)
	g.clock = func() time.Time { return c.now().Add(withholdFor) }
	c.expectDeduction(g, account, 10_000_000)
}
