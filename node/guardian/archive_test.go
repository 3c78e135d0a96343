package guardian

import (
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// leap moves ledger time forward with few log entries.
func (c *servedCluster) leap(d time.Duration) {
	c.t.Helper()
	for end := c.State.Millis + uint64(d.Milliseconds()); c.State.Millis < end; {
		c.Some(len(c.Keys), ledger.KindClock, ledger.Clock{Millis: end})
	}
}

// payOut completes a withdrawal of 0.1 BTC, and returns its batch's ID.
func (c *servedCluster) payOut(w plantest.Wallet) uint64 {
	c.t.Helper()
	batch := c.State.NextBatch
	c.withdraw(w)
	for range 10 {
		if c.minute(); c.State.BatchDone(batch) {
			return batch
		}
	}
	c.t.Fatal("the withdrawal was not paid")
	return 0
}

// archiveBatch runs the cluster until it has archived a batch.
func (c *servedCluster) archiveBatch(id uint64) {
	c.t.Helper()
	c.chains[ledger.Bitcoin].Mine(200) // Deposits stay while their blocks can be undone.
	c.minute()
	c.leap(26 * time.Hour)
	c.minute()
	c.leap(time.Hour)
	c.minute()
	if _, kept := c.State.Batches.Get(id); kept {
		c.t.Fatalf("batch %d was not archived", id)
	}
}

// withoutPrices suits a guardian that is absent, and so has no readings of that time.
func withoutPrices(g *Guardian) *Guardian {
	g.Venues = nil
	return g
}

func (c *servedCluster) expectClaim(g *Guardian, account ledger.AccountID, sats uint64) {
	c.t.Helper()
	if claims, err := g.Claims(); err != nil || claims[account] != sats {
		c.t.Errorf("the claim is %d sats, expected %d: %v", claims[account], sats, err)
	}
}

func TestArchivedPayoutIsNoTheft(t *testing.T) {
	for _, how := range []string{"replayed", "in a gap", "unconfirmed before a gap", "withheld in a gap", "before the guardian's start"} {
		t.Run(how, func(t *testing.T) {
			c := newServedCluster(t)
			g, w, account := c.funded()
			batch := c.payOut(w)
			if how == "unconfirmed before a gap" {
				_, err := g.readLog(t.Context())
				c.ok(err)
			}
			c.archiveBatch(batch)
			c.set(func() { c.noLog, c.noLinks = strings.HasSuffix(how, "gap"), how != "in a gap" })
			if how == "before the guardian's start" {
				g = c.guardian()
			}
			c.advances(withoutPrices(g))
			c.expectClaim(g, account, 90_000_000)

			for coin := range c.State.Coins.All() {
				c.chains[ledger.Bitcoin].Foreign(coin)
			}
			c.chains[ledger.Bitcoin].Mine(10)
			if r := c.look(g); r.Theft == nil {
				t.Errorf("a real theft is not found: %+v", r)
			}
		})
	}
}

func TestOnlyAGenuineSegmentIsDownloaded(t *testing.T) {
	c := newServedCluster(t)
	g, w, _ := c.funded()
	absent := c.guardian()
	c.advances(absent)
	c.ok(g.Judge("a test"))
	c.ok(absent.Judge("a test"))
	c.archiveBatch(c.payOut(w))
	c.look(g)
	c.set(func() { c.noLog, c.noLinks = true, true })
	c.look(absent)
	c.expectRecords(absent, 0, false)

	forger := c.serverWith(segmentPath, func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write(link{absent.books.Archive, &ledger.Segment{Number: absent.books.Archive.Segments + 1}}.encode())
	})
	absent.Nodes = []string{forger}
	if r := c.look(absent); !strings.Contains(r.Warning, "archived records") {
		t.Fatalf("a forged segment is accepted: %+v", r)
	}
	other := httptest.NewServer(g.handler())
	defer other.Close()
	absent.Nodes = []string{forger, other.URL}
	c.look(absent)
	c.expectRecords(absent, 1, true)
}

func TestSegmentsBelowTheSnapshotAreDeleted(t *testing.T) {
	c := newServedCluster(t)
	g, w, _ := c.funded()
	c.archiveBatch(c.payOut(w))
	for _, kept := range []bool{true, false} {
		c.advances(withoutPrices(g))
		if files, err := os.ReadDir(g.at(archiveDir)); err != nil || len(files) > 0 != kept {
			t.Fatalf("the archive has %d files: %v", len(files), err)
		}
		c.leap(baseInterval)
		c.minute()
	}
}

// The change of a payout is never counted, so only its age can end the interest in its spend.
func TestSpendsOfOldChangeAreForgotten(t *testing.T) {
	c := newServedCluster(t)
	g, w, _ := c.funded()
	for range 3 {
		c.payOut(w)
		c.advances(g)
	}
	spends := func() []chains.SeenSpend { return g.observed[ledger.Bitcoin].Spends }
	if len(spends()) == 0 {
		t.Fatal("the guardian sees no spends")
	}
	c.chains[ledger.Bitcoin].Mine(ledger.WantedBlocks + 200)
	for range 4 {
		c.minute()
		c.advances(g)
	}
	if len(spends()) > 0 {
		t.Errorf("the guardian still follows %+v", spends())
	}
}

// Guardians must agree on a root. One that accepts an older root of its own history needs the segments above it.
func TestAcceptingAnOlderRootKeepsVerifiedSegments(t *testing.T) {
	c := newServedCluster(t)
	g, w, _ := c.funded()
	older := snapshot{g.books, g.cert}
	for range 3 {
		c.leap(baseInterval)
		c.minute()
		c.advances(withoutPrices(g))
	}
	c.ok(g.Judge("a test"))
	batch := c.payOut(w)
	c.look(g)
	c.archiveBatch(batch)
	c.look(g)
	c.expectRecords(g, 1, true)

	c.set(func() { c.noLog, c.noLinks = true, true })
	g.Nodes = append(g.Nodes, c.serverWith("/v1/books", func(w http.ResponseWriter, _ *http.Request) { _ = ledger.WriteBooks(w, older.state, older.cert) }))
	c.ok(g.Accept(t.Context(), older.root()))
	if c.look(g); g.latest().Archive != c.State.Archive || g.books.Height != older.state.Height {
		t.Fatal("the guardian has not crossed the gap from the accepted root")
	}
	c.expectRecords(g, 1, true)
}
