package guardian

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

func (c *servedCluster) deductionAfterWithholding(g *Guardian, account ledger.AccountID) deduction {
	c.t.Helper()
	c.endWithholding(g)
	got, err := g.claimsIn(g.books)
	c.ok(errors.Join(err, got.incomplete))
	if got.deductions[account].planned == 0 {
		c.t.Fatal("the account has no payout")
	}
	return got.deductions[account]
}

// Each look searches 192 blocks. The follower has five times as long, so it keeps up with 600 new blocks a day.
func TestDailyLooksFinishASearchWhileTheChainGrows(t *testing.T) {
	for _, growth := range []int{0, 600} {
		t.Run(fmt.Sprint(growth), func(t *testing.T) {
			c, g, w, account := tokenDepositor(t)
			c.ok(g.Judge("a test"))
			c.crossWithoutSegment(g, c.payOutToken(w))
			node := &slowSearch{Chain: c.chains[ledger.Ethereum]}
			g.injected[ledger.Ethereum] = node
			var left []uint64
			for day := range 8 {
				node.steps, g.clock = 3, func() time.Time { return c.now().Add(time.Duration(day) * searchAgainAfter) }
				c.look(g)
				record, err := g.knownPayouts()
				c.ok(err)
				left = append(left, record.Searches[ledger.Ethereum].Left)
				c.chains[ledger.Ethereum].Mine(growth)
			}
			if d := c.deductionAfterWithholding(g, account); d.current != d.planned {
				t.Errorf("the deduction of a paid payout is %+v; the blocks left after each look were %v", d, left)
			}
		})
	}
}

// The accepted root has a batch open whose transaction lies a number of blocks below the attested height.
func TestASearchReachesTheOpenBatchesOfTheSnapshot(t *testing.T) {
	for _, blocks := range []int{10, 100} {
		t.Run(fmt.Sprint(blocks), func(t *testing.T) {
			c, g, w, account := tokenDepositor(t)
			batch := c.planTokenPayout(w)
			c.distort = func(body any) any {
				if _, ok := body.(ledger.FinalFact); ok { // The outcome has no quorum yet.
					return ledger.FinalFact{}
				}
				return body
			}
			c.minute()
			c.chains[ledger.Ethereum].Mine(blocks)
			c.minute()
			older := c.advances(withoutPrices(g)).Root
			if c.distort = nil; c.State.BatchDone(batch) {
				t.Fatal("the batch is done")
			}
			c.minute()
			c.advances(g)
			c.chains[ledger.Ethereum].Mine(200)
			c.minute()
			c.advances(g)

			c.ok(g.Judge("a test"))
			c.ok(g.Accept(t.Context(), older))
			c.look(g)
			r := c.look(g)
			if d := c.deductionAfterWithholding(g, account); d.current != d.planned {
				t.Errorf("the node has all blocks, but the deduction of a paid payout is %+v; the warning is %q", d, r.Warning)
			}
		})
	}
}

func TestAStuckSearchForAnOpenBatchWarns(t *testing.T) {
	c, g, w, account := tokenDepositor(t)
	c.planTokenPayout(w)
	c.advances(withoutPrices(g))
	older := snapshot{g.books, g.cert}
	c.minute()
	c.minute()
	c.advances(g)
	c.chains[ledger.Ethereum].Mine(200)
	for range 3 {
		c.leap(baseInterval)
		c.minute()
		c.advances(g)
	}

	c.ok(g.Judge("a test"))
	c.set(func() { c.noLog = true })
	g.Nodes = []string{c.serverWith("/v1/books", func(w http.ResponseWriter, _ *http.Request) { _ = ledger.WriteBooks(w, older.state, older.cert) })}
	c.ok(g.Accept(t.Context(), older.root()))
	g.injected[ledger.Ethereum] = &prunedNode{Chain: c.chains[ledger.Ethereum], below: g.observed[ledger.Ethereum].Head.Height}
	c.look(g)
	r := c.look(g)
	record, err := g.knownPayouts()
	c.ok(err)
	if d := c.deductionAfterWithholding(g, account); d.current != d.planned && !strings.Contains(r.Warning, "outcomes") {
		t.Errorf("the search is %+v, the deduction of a paid payout is %+v, the warning is %q, and maySlash returns %v",
			record.Searches, d, r.Warning, g.maySlash())
	}
}
