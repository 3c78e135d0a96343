package guardian

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// slowSearch is an Ethereum node on which a search gets through a limited number of steps before searchWithin ends.
type slowSearch struct {
	chains.Chain
	steps int
}

func (s *slowSearch) Watch(ctx context.Context, v chains.View, cur chains.Cursor) (chains.Observations, chains.Cursor, error) {
	if v.Native == nil { // Only the search ignores deposits of ether.
		if s.steps--; s.steps < 0 {
			return chains.Observations{}, cur, fmt.Errorf("%w: %w", chains.ErrTransport, context.DeadlineExceeded)
		}
	}
	return s.Chain.Watch(ctx, v, cur)
}

// withoutReceipts reports spends as the Ethereum adapter does when their receipts are pruned: they are
// undecided and Stuck is set, but no block is left to read.
type withoutReceipts struct{ chains.Chain }

func (n withoutReceipts) Watch(ctx context.Context, v chains.View, cur chains.Cursor) (chains.Observations, chains.Cursor, error) {
	o, next, err := n.Chain.Watch(ctx, v, cur)
	for i, s := range o.Spends {
		if !s.Foreign && s.Depth > 144 {
			o.Spends[i].Final, o.Spends[i].Outcome, o.Stuck = false, 0, errors.New("receipt: it has no such receipt")
		}
	}
	return o, next, err
}

// tokenDepositor returns a guardian whose snapshot has an account's deposit of a token.
func tokenDepositor(t *testing.T) (*servedCluster, *Guardian, plantest.Wallet, ledger.AccountID) {
	c := newServedCluster(t)
	g, w, account := c.funded()
	c.deposit(account, "usdt.eth", "50000000000")
	for range 5 {
		c.minute()
	}
	c.advances(g)
	return c, g, w, account
}

// planTokenPayout publishes a root in which the batch of a withdrawal is open and not yet sent.
func (c *servedCluster) planTokenPayout(w plantest.Wallet) uint64 {
	c.t.Helper()
	payee, err := address.ParseCAIP10(plantest.EVMCAIP2 + ":" + plantest.Payee)
	c.ok(err)
	id, grammar := c.State.NextOutflow, c.State.Grammar()
	c.Ask(w, address.Command{
		Action: address.ActionWithdraw, Pool: "usdt.eth", Amount: grammar.Amount("usdt.eth", "1000000000"), To: payee, MaxFee: grammar.Amount("usdt.eth", "100000000"),
	})
	for range 40 {
		c.round()
		c.Tick(15_000)
		if o, _ := c.State.Outflows.Get(id); o.Batch != 0 {
			c.Tick(60_000)
			c.publish()
			return o.Batch
		}
	}
	c.t.Fatal("the withdrawal was not planned")
	return 0
}

// crossWithoutSegment archives a batch, and makes the guardian cross the gap in one look that gets no segment.
// The next look downloads the segment.
func (c *servedCluster) crossWithoutSegment(g *Guardian, batch uint64) {
	c.t.Helper()
	c.chains[ledger.Ethereum].Mine(600)
	c.archiveBatch(batch)
	c.set(func() { c.noLog = true })
	var withheld atomic.Bool
	withheld.Store(true)
	cluster := c.handler()
	g.Nodes = []string{c.serverWith(segmentPath, func(w http.ResponseWriter, r *http.Request) {
		if !withheld.Load() {
			cluster.ServeHTTP(w, r)
		}
	})}
	c.look(g)
	withheld.Store(false)
}

// The guardian saw the payout planned 30 days ago. Its node has all blocks, and the search needs several looks.
func TestNoPayoutIsReleasedWhileItsSearchIsRunning(t *testing.T) {
	c, g, w, account := tokenDepositor(t)
	c.ok(g.Judge("a test"))
	batch := c.planTokenPayout(w)
	c.look(g)
	c.minute()
	c.minute()
	c.crossWithoutSegment(g, batch)
	c.endWithholding(g)

	node := &slowSearch{Chain: c.chains[ledger.Ethereum], steps: 2}
	g.injected[ledger.Ethereum] = node
	r := c.look(g)
	record, err := g.knownPayouts()
	c.ok(err)
	got, err := g.claimsIn(g.books)
	c.ok(err)
	if d := got.deductions[account]; got.incomplete == nil && d.current != d.planned {
		t.Errorf("with %d blocks left to search, the guardian would sign with the deduction %+v; its warning is %q",
			record.Searches[ledger.Ethereum].Left, d, r.Warning)
	}

	node.steps = 100
	c.look(g)
	if got, err := g.claimsIn(g.books); err != nil || got.deductions[account].paid == 0 {
		t.Fatalf("the finished search has not found the payout: %+v, %v", got.deductions, err)
	}
}

func TestDailyLooksFinishASearch(t *testing.T) {
	for _, every := range []time.Duration{23 * time.Hour, 24 * time.Hour} {
		t.Run(every.String(), func(t *testing.T) {
			c, g, w, account := tokenDepositor(t)
			c.ok(g.Judge("a test"))
			c.crossWithoutSegment(g, c.payOutToken(w))
			node := &slowSearch{Chain: c.chains[ledger.Ethereum]}
			g.injected[ledger.Ethereum] = node
			var r Report
			for day := range 10 {
				node.steps, g.clock = 4, func() time.Time { return c.now().Add(time.Duration(day) * every) }
				r = c.look(g)
			}
			c.endWithholding(g)
			got, err := g.claimsIn(g.books)
			c.ok(errors.Join(err, got.incomplete))
			if d := got.deductions[account]; d.planned == 0 || d.current != d.planned {
				t.Errorf("after ten looks of 256 blocks each, the deduction is %+v and the warning is %q", d, r.Warning)
			}
		})
	}
}

func TestAPrunedReceiptOfAPayoutRaisesAWarning(t *testing.T) {
	for _, finder := range []string{"search", "follower"} {
		t.Run(finder, func(t *testing.T) {
			c, g, w, account := tokenDepositor(t)
			c.ok(g.Judge("a test"))
			batch := c.payOutToken(w)
			g.injected[ledger.Ethereum] = withoutReceipts{c.chains[ledger.Ethereum]}
			if finder == "search" {
				c.crossWithoutSegment(g, batch)
			} else {
				c.chains[ledger.Ethereum].Mine(200)
				c.archiveBatch(batch)
				c.set(func() { c.noLog = true })
			}
			c.look(g)
			c.look(g)
			r := c.look(g)
			c.endWithholding(g)
			got, err := g.claimsIn(g.books)
			c.ok(errors.Join(err, got.incomplete))
			if d := got.deductions[account]; d.current != d.planned && !strings.Contains(r.Warning, "outcomes of some payouts are unknown") {
				t.Errorf("the deduction is %+v, the warning is %q, and the problems are %q", d, r.Warning, g.inspected.problems)
			}
		})
	}
}

// The accepted root has the batch open, and no server has the log after it. The guardian's node has all blocks.
func TestAPayoutThatIsOpenInAnAcceptedRootStaysDeducted(t *testing.T) {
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
	c.look(g)
	r := c.look(g)
	c.endWithholding(g)
	got, err := g.claimsIn(g.books)
	c.ok(errors.Join(err, got.incomplete))
	if d := got.deductions[account]; d.planned == 0 || d.current != d.planned {
		t.Errorf("the guardian would compensate a paid payout again: %+v; its warning is %q, and maySlash returns %v", d, r.Warning, g.maySlash())
	}
}
