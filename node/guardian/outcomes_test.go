package guardian

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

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

func TestAPrunedReceiptOfAPayoutRaisesAWarning(t *testing.T) {
	for _, segment := range []string{"late", "in time"} {
		t.Run(segment, func(t *testing.T) {
			c, g, w, account := tokenDepositor(t)
			c.ok(g.Judge("a test"))
			batch := c.payOutToken(w)
			g.injected[ledger.Ethereum] = withoutReceipts{c.chains[ledger.Ethereum]}
			if segment == "late" {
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

// The adapter has dropped the spend of a payout that the former snapshot had settled.
func TestAPayoutStaysDeductedAfterAcceptingAnOlderRoot(t *testing.T) {
	c := newServedCluster(t)
	g, w, account := c.funded()
	c.deposit(account, "usdt.eth", "50000000000")
	for range 5 {
		c.minute()
	}
	older := c.advances(g).Root
	c.payOutToken(w)
	c.minute()
	c.advances(g)
	c.chains[ledger.Ethereum].Mine(200)
	c.minute()
	c.advances(g)

	c.ok(g.Judge("a test"))
	c.ok(g.Accept(t.Context(), older))
	c.look(g)
	c.endWithholding(g)
	got, err := g.claimsIn(g.books)
	c.ok(errors.Join(err, got.incomplete))
	if d := got.deductions[account]; d.planned == 0 || d.current != d.planned {
		t.Errorf("the guardian would compensate a paid payout again: %+v", d)
	}
}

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

// The first transaction of a batch is mined, but its spend has no quorum, so the ledger bumps it when fees rise.
func TestABumpedBatchStaysDeductedAfterAcceptingAnOlderRoot(t *testing.T) {
	for _, minutes := range []int{0, 4} {
		t.Run(fmt.Sprint(minutes), func(t *testing.T) {
			c, g, w, account := tokenDepositor(t)
			batch := c.planTokenPayout(w)
			c.distort = func(body any) any {
				switch body.(type) {
				case ledger.FinalFact:
					return ledger.FinalFact{}
				case ledger.SpentFact:
					return ledger.SpentFact{}
				}
				return body
			}
			c.round()
			c.chains[ledger.Ethereum].Mine(100)
			c.chains[ledger.Ethereum].SetFees(c.Batch(batch).Newest().Ethereum.FeeCap/2, 1)
			for range 1 + minutes {
				c.minute()
			}
			older := c.advances(withoutPrices(g)).Root
			b, _ := g.books.Batches.Get(batch)
			if bumped := b.Bodies() > 1; bumped != (minutes > 0) {
				t.Fatalf("the batch has %d transactions", b.Bodies())
			}
			c.distort = nil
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
				done, _ := c.State.Batches.Get(batch)
				t.Errorf("the batch has the height %d and the spend %+v; the deduction is %+v, and the warning is %q", b.Tip, done.Spent, d, r.Warning)
			}
		})
	}
}

// The guardian of a healthy cluster looks after a quarter of an hour, while a payout is not sent yet.
func TestAnAdvancingSnapshotNeedsNoWarning(t *testing.T) {
	c, g, w, _ := tokenDepositor(t)
	for range 15 {
		c.minute()
	}
	c.planTokenPayout(w)
	r := c.advances(withoutPrices(g))
	if strings.Contains(r.Warning, "outcomes") {
		t.Errorf("the warning is %q", r.Warning)
	}
}

func TestAnUnknownPayoutHasNoOutcome(t *testing.T) {
	g := &Guardian{dir: t.TempDir()}
	if status, err := g.outcomes(plantest.Running(t).State).status(ledger.Batch{ID: 1, Kind: ledger.BatchPay}, 1); err != nil || status != payoutWithheld {
		t.Errorf("the status is %d: %v", status, err)
	}
}
