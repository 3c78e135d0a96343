package guardian

import (
	"net/http"
	"os"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/plan/plantest"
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

// expectDeduction checks that the guardian would sign, and with which deduction.
func (c *servedCluster) expectDeduction(g *Guardian, account ledger.AccountID, sats uint64) {
	c.t.Helper()
	got, err := g.claimsIn(g.books)
	if d := got.deductions[account]; err != nil || got.incomplete != nil || d.current != sats || d.paid != sats {
		c.t.Errorf("the deduction is %+v, expected %d sats: %v, %v", d, sats, err, got.incomplete)
	}
}

// expectRefusal checks that the guardian would not sign after some time.
func (c *servedCluster) expectRefusal(g *Guardian, after time.Duration) {
	c.t.Helper()
	g.clock = func() time.Time { return c.now().Add(after) }
	if c.deductible(g) == nil {
		c.t.Error("the guardian would sign without all archived records")
	}
	g.clock = c.now
}

func TestALostSegmentIsNoticedAndRestored(t *testing.T) {
	c, g, account := paidAfterATheft(t)
	outcomes, err := g.outcomes(c.State).page(0)
	c.ok(err)
	c.ok(os.RemoveAll(g.at(archiveDir)))
	g = c.reopen(g)
	c.expectRefusal(g, 0)

	before, err := g.knownPayouts()
	c.ok(err)
	c.set(func() { c.noLinks = true })
	c.look(g)
	c.expectRefusal(g, withholdFor-time.Hour)
	if after, err := g.outcomes(c.State).page(0); err != nil || len(outcomes) == 0 || !reflect.DeepEqual(after, outcomes) {
		t.Errorf("the outcomes have changed from %v to %v: %v", outcomes, after, err)
	}
	clear(before.Since) // A payout's time of withholding starts over when its segment is restored.
	if after, err := g.knownPayouts(); err != nil || len(before.Deductions) == 0 || !reflect.DeepEqual(after, before) {
		t.Errorf("the record of payouts has changed from %+v to %+v: %v", before, after, err)
	}

	c.set(func() { c.noLinks = false })
	c.look(g)
	c.expectDeduction(g, account, 10_000_000)
}

func TestEveryStoredSegmentIsVerified(t *testing.T) {
	c, g, account := paidAfterATheft(t)
	full, err := g.withArchived(g.books, g.latest())
	c.ok(err)
	head := g.latest().Archive
	forged := link{g.storedLink(head).previous, &ledger.Segment{Number: head.Segments, Height: g.latest().Height}}
	for _, o := range full.Outflows.All() {
		o.Account = "somebody else"
		forged.segment.Outflows = append(forged.segment.Outflows, o)
	}
	c.ok(g.storeLinks([]link{forged}))
	c.expectDeduction(g, account, 10_000_000)

	c.ok(g.writeArchived(segmentName(head), forged.encode()))
	c.expectRefusal(g, 2*withholdFor)
	c.look(g)
	c.expectDeduction(g, account, 10_000_000)
}

// The guardian has never seen the payout, and its segment arrives with the first look after the gap.
func TestAPayoutInAGapIsDownloadedAndDeducted(t *testing.T) {
	c := newServedCluster(t)
	g, w, account := c.funded()
	c.ok(g.Judge("a test"))
	c.archiveBatch(c.payOut(w))
	c.set(func() { c.noLog = true })
	g.Nodes = append(g.Nodes, c.serverWith(segmentPath, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	c.look(g)
	c.expectDeduction(g, account, 10_000_000)

	segments, err := g.segmentNames("")
	c.ok(err)
	c.ok(os.Remove(g.archiveFile(segments[0])))
	c.expectRefusal(g, 2*withholdFor)
}

// Thieves can withhold the segments of a gap, which must not cut off those that the guardian has replayed.
func TestSegmentsBeforeAWithheldGapStayDeducted(t *testing.T) {
	c, g, account := paidAfterATheft(t)
	_, other := c.depositor(plantest.HolderSeed + 1)
	c.deposit(other, "btc", "4000000")
	c.minute()
	c.minute()
	c.archiveBatch(0)
	c.set(func() { c.noLog, c.noLinks = true, true })
	c.look(g)
	c.expectRefusal(g, withholdFor-time.Hour)
	g.clock = func() time.Time { return c.now().Add(withholdFor) }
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
	c.set(func() { c.noLog, c.noLinks = true, true })
	c.look(g)
	if g.latest().Archive != c.State.Archive {
		t.Fatal("the guardian has not crossed the gap")
	}
	c.expectRefusal(g, 0)
	c.set(func() { c.noLinks = false })
	c.look(g)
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
	c.set(func() { c.noLog, c.noLinks = true, true })
	if r := c.look(g); !strings.Contains(r.Warning, "archived records") {
		t.Errorf("the guardian does not warn: %+v", r)
	}
	c.expectRefusal(g, withholdFor-time.Hour)
	c.set(func() { c.noLinks = false })
	c.look(g)
	c.expectDeduction(g, account, 10_000_000)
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

// Thieves release the segments of each gap shortly before its wait ends, and withhold those of a new one.
func TestThievesCannotRenewTheWaitForSegments(t *testing.T) {
	c := newServedCluster(t)
	g, _, _ := c.funded()
	c.ok(withoutPrices(g).Judge("a test"))
	c.set(func() { c.noLog = true })
	var released atomic.Int64
	g.Nodes = []string{c.serverWith(segmentPath, func(w http.ResponseWriter, r *http.Request) { c.serveUpTo(int(released.Load()), w, r) })}
	began := c.now()
	for round := range 3 {
		released.Store(int64(c.State.Archive.Segments))
		c.archiveADeposit(1 + round)
		now := began.Add(time.Duration(round)*(withholdFor-24*time.Hour) + 48*time.Hour)
		g.clock = func() time.Time { return now }
		if c.look(g); g.latest().Archive != c.State.Archive {
			t.Fatal("the guardian has not crossed the gap")
		}
		if err := c.deductible(g); round == 2 && err != nil {
			t.Errorf("58 days after the first gap, the guardian still cannot sign: %v", err)
		}
	}
}

func TestOnlyANewerSnapshotClearsTheWaitForSegments(t *testing.T) {
	c := newServedCluster(t)
	g, w, _ := c.funded()
	c.ok(withoutPrices(g).Judge("a test"))
	c.archiveBatch(c.payOut(w))
	c.set(func() { c.noLog, c.noLinks = true, true })
	r := c.look(g)
	c.ok(g.Accept(t.Context(), r.Root))
	if due := c.reopen(g).audit.SegmentsDue; !due.Equal(c.now().Add(withholdFor)) {
		t.Errorf("at %v, the wait ends at %v", c.now(), due)
	}
	c.ok(g.Accept(t.Context(), r.NewestRoot))
	if due := c.reopen(g).audit.SegmentsDue; !due.IsZero() {
		t.Errorf("the new snapshot inherits a wait that ends at %v", due)
	}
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
