package guardian

import (
	"bytes"
	"context"
	"errors"
	"net/http/httptest"
	"os"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
)

// prunedNode lacks the blocks below a height. Like the real adapters, it keeps a rescan of them pending in the cursor,
// reports it as stuck, and goes on following new blocks.
type prunedNode struct {
	chains.Chain
	below uint64
}

const stuckCursor = "stuck:"

func (p *prunedNode) Rescan(cur chains.Cursor, height uint64) (chains.Cursor, error) {
	cur, err := p.Chain.Rescan(cur, max(height, p.below))
	if height < p.below {
		cur = append([]byte(stuckCursor), cur...)
	}
	return cur, err
}

func (p *prunedNode) Watch(ctx context.Context, v chains.View, cur chains.Cursor) (chains.Observations, chains.Cursor, error) {
	cur, stuck := bytes.CutPrefix(cur, []byte(stuckCursor))
	o, next, err := p.Chain.Watch(ctx, v, cur)
	if stuck {
		o.Again, o.Stuck, next = o.Again+1, errors.New("rescan: the block is pruned"), append([]byte(stuckCursor), next...)
	}
	return o, next, err
}

// crossGap makes a running guardian miss the log of a day in which a segment is archived, and download that
// segment. If pruned is set, its Bitcoin node has by then dropped the blocks that the guardian had read before.
func (c *servedCluster) crossGap(g *Guardian, pruned bool) {
	c.t.Helper()
	if bitcoin := c.chains[ledger.Bitcoin]; pruned {
		g.injected[ledger.Bitcoin] = &prunedNode{Chain: bitcoin, below: g.observed[ledger.Bitcoin].Head.Height}
	}
	before := c.State.Archive
	c.archiveADeposit(1)
	c.set(func() { c.noLog = true })
	r := c.look(g)
	c.set(func() { c.noLog = false })
	if c.State.Archive == before || g.latest().Archive != c.State.Archive || g.inspected.lacksRecords {
		c.t.Fatalf("the guardian has not crossed the gap from %v to %v with all records: %s", before, c.State.Archive, r.Alarm)
	}
}

func withEachNode(t *testing.T, test func(t *testing.T, pruned bool)) {
	t.Run("full node", func(t *testing.T) { test(t, false) })
	t.Run("pruned node", func(t *testing.T) { test(t, true) })
}

func TestADownloadedSegmentDoesNotEndAProvenTheft(t *testing.T) {
	withEachNode(t, func(t *testing.T, pruned bool) {
		c := newServedCluster(t)
		g, w, _ := c.funded()
		c.payOut(w)
		c.minute()
		c.advances(g)
		for coin, k := range c.State.Coins.All() {
			if k.Free() {
				c.chains[ledger.Bitcoin].Foreign(coin)
			}
		}
		c.chains[ledger.Bitcoin].Mine(10)
		c.look(withoutPrices(g))
		c.look(g)
		c.ok(g.maySlash())

		c.distort = func(body any) any {
			if f, ok := body.(ledger.ForeignFact); ok { // The thieves do not attest their own transaction.
				return ledger.ForeignFact{Chain: f.Chain}
			}
			return body
		}
		c.crossGap(g, pruned)
		c.look(g)
		if err := g.maySlash(); err != nil {
			t.Errorf("the guardian can no longer sign: %v", err)
		}
	})
}

func TestATheftIsFoundAfterAGapAndAnAccept(t *testing.T) {
	withEachNode(t, func(t *testing.T, pruned bool) {
		c := newServedCluster(t)
		g, _, _ := c.funded()
		withoutPrices(g)
		c.crossGap(g, pruned)
		c.ok(g.Accept(t.Context(), c.State.Root))
		for coin := range c.State.Coins.All() {
			c.chains[ledger.Bitcoin].Foreign(coin)
		}
		c.chains[ledger.Bitcoin].Mine(10)
		if r := c.look(g); r.Theft == nil {
			t.Errorf("a theft in new blocks is not found: %s", r.Alarm)
		}
	})
}

func TestAnUnusableCursorOfAnotherChainRejectsNoSegment(t *testing.T) {
	c := newServedCluster(t)
	g, w, _ := c.funded()
	c.ok(withoutPrices(g).Judge("a test"))
	c.ok(os.WriteFile(g.at(cursorFileOf(ledger.Ethereum)), []byte("damaged"), 0o600))
	c.archiveBatch(c.payOut(w))
	c.set(func() { c.noLog = true })
	if r := c.look(g); g.inspected.lacksRecords {
		t.Errorf("the server has sent every segment, but the warning is %q", r.Warning)
	}
	c.expectRecords(g, 1, true)
}

// Crossing a disaster recovery leaves the segments of the abandoned history in the directory.
func TestAGuardianServesTheSegmentOfItsPresentHistory(t *testing.T) {
	c, g := paidAfterATheft(t)
	head := g.latest().Archive
	abandoned := link{g.storedLink(head).previous, &ledger.Segment{Number: head.Segments}}
	for segmentName(abandoned.head()) > segmentName(head) {
		abandoned.segment.Height++
	}
	c.ok(g.storeLinks([]link{abandoned}))
	server := httptest.NewServer(g.handler())
	defer server.Close()
	if _, l, _ := g.downloadLink(t.Context(), []string{server.URL}, head); l == nil {
		t.Error("the guardian has the segment, but serves that of the abandoned history")
	}
}
