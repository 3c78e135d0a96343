package guardian

import (
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// paidAfterATheft returns a guardian that has replayed a payout of 0.1 BTC after its snapshot, and its archiving.
func paidAfterATheft(t *testing.T) (*servedCluster, *Guardian) {
	c := newServedCluster(t)
	g, w, _ := c.funded()
	c.ok(g.Judge("a test"))
	batch := c.payOut(w)
	c.look(g)
	c.archiveBatch(batch)
	c.look(g)
	return c, g
}

// expectRecords checks how many batches since its snapshot the guardian knows, and whether it has all segments.
func (c *servedCluster) expectRecords(g *Guardian, batches int, complete bool) {
	c.t.Helper()
	full, err := g.withArchived(g.books, g.latest())
	c.ok(err)
	known := 0
	for range full.Batches.From(g.books.NextBatch) {
		known++
	}
	if known != batches || full.complete != complete {
		c.t.Errorf("the guardian has %d batches (complete: %v), expected %d (%v)", known, full.complete, batches, complete)
	}
}

func TestALostSegmentIsNoticedAndRestored(t *testing.T) {
	c, g := paidAfterATheft(t)
	c.ok(os.RemoveAll(g.at(archiveDir)))
	g = c.reopen(g)
	c.expectRecords(g, 0, false)
	c.look(g)
	c.expectRecords(g, 1, true)
}

func TestEveryStoredSegmentIsVerified(t *testing.T) {
	c, g := paidAfterATheft(t)
	full, err := g.withArchived(g.books, g.latest())
	c.ok(err)
	head := g.latest().Archive
	forged := link{g.storedLink(head).previous, &ledger.Segment{Number: head.Segments, Height: g.latest().Height}}
	for _, o := range full.Outflows.All() {
		o.Account = "somebody else"
		forged.segment.Outflows = append(forged.segment.Outflows, o)
	}
	c.ok(g.storeLinks([]link{forged}))
	c.expectRecords(g, 1, true)

	c.ok(g.writeArchived(segmentName(head), forged.encode()))
	c.expectRecords(g, 0, false)
	c.look(g)
	c.expectRecords(g, 1, true)
}

// The guardian has never seen the payout, and its segment arrives with the first look after the gap.
func TestAPayoutInAGapIsDownloaded(t *testing.T) {
	c := newServedCluster(t)
	g, w, _ := c.funded()
	c.ok(g.Judge("a test"))
	c.archiveBatch(c.payOut(w))
	c.set(func() { c.noLog = true })
	g.Nodes = append(g.Nodes, c.serverWith(segmentPath, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	c.look(g)
	c.expectRecords(g, 1, true)

	segments, err := g.segmentNames("")
	c.ok(err)
	c.ok(os.Remove(g.archiveFile(segments[0])))
	c.expectRecords(g, 0, false)
}

// Thieves can withhold the segments of a gap, which must not cut off those that the guardian has replayed.
func TestSegmentsBeforeAWithheldGapAreKept(t *testing.T) {
	c, g := paidAfterATheft(t)
	_, other := c.depositor(plantest.HolderSeed + 1)
	c.deposit(other, "btc", "4000000")
	c.minute()
	c.minute()
	c.archiveBatch(0)
	c.set(func() { c.noLog, c.noLinks = true, true })
	c.look(g)
	c.expectRecords(g, 1, false)
}

// archiveADeposit makes the cluster archive a deposit of a new account.
func (c *servedCluster) archiveADeposit(seed int) {
	c.t.Helper()
	_, other := c.depositor(plantest.HolderSeed + seed)
	c.deposit(other, "btc", "4000000")
	c.minute()
	c.minute()
	c.archiveBatch(0)
}

// Payouts in a missing segment may have explained a shortage, but not one that the attested block still has.
func TestAMissingSegmentRestartsThePatienceOnlyForANewShortage(t *testing.T) {
	for how, want := range map[string]verdict{"not attested": verdictTheft, "attested": verdictTheft, "new": verdictUnproven} {
		t.Run(how, func(t *testing.T) {
			w, amount := newVigil(t), fixed.New(1_000)
			w.rob("icp", amount)
			w.expect(verdictUnproven, "of icp are missing")
			w.elapse()
			if how == "new" {
				w.chains[ledger.ICP].Deposit(w.hot(ledger.ICP), "icp", amount)
				w.mine()
			}
			if how != "not attested" {
				w.attestHeights()
			}
			if how == "new" {
				w.rob("icp", amount)
			}
			w.Tick(26 * time.Hour)
			w.deliverLog()
			if w.expect(want, "of icp are missing"); !w.g.inspected.lacksRecords {
				t.Error("no segment is missing")
			}
		})
	}
}
