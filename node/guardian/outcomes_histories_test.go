package guardian

import (
	"net/http"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// The guardian has seen the payout planned and mined, but not final. It then accepts a root from before its batch.
func TestARootBeforeAPayoutThatIsNotFinalRaisesAWarning(t *testing.T) {
	c, g, w, account := tokenDepositor(t)
	older := snapshot{g.books, g.cert}
	for range 3 {
		c.leap(baseInterval)
		c.minute()
		c.advances(withoutPrices(g))
	}
	batch := c.planTokenPayout(w)
	c.look(g)
	c.ok(g.Judge("a test"))
	if got, err := g.claimsIn(g.books); err != nil || got.deductions[account].current == 0 {
		t.Fatalf("the payout is not withheld: %v", err)
	}
	c.set(func() { c.noLog = true })
	g.Nodes = []string{c.serverWith("/v1/books", func(w http.ResponseWriter, _ *http.Request) { _ = ledger.WriteBooks(w, older.state, older.cert) })}
	c.ok(g.Accept(t.Context(), older.root()))
	c.minute()
	c.minute()
	if b, _ := c.State.Batches.Get(batch); !b.Done {
		t.Fatal("the payout was not made")
	}
	c.look(g)
	r := c.look(g)
	got, err := g.claimsIn(g.books)
	c.ok(err)
	if d := got.deductions[account]; d.current == 0 && !strings.Contains(r.Warning, "payouts") {
		t.Errorf("the deduction is %+v, maySlash returns %v, and the warning is %q", d, g.maySlash(), r.Warning)
	}
}

// Two histories give one number and anchor to batches that share only their first payout. The abandoned one was paid.
func TestAnOutcomeOfAnotherHistoryCoversOnlyItsOwnPayouts(t *testing.T) {
	c := newServedCluster(t, func(g *ledger.Genesis) { g.Chains[0].Float = fixed.New(5_000_000) })
	pool, _ := c.State.Vault(ledger.Bitcoin, address.RolePool)
	c.chains[ledger.Bitcoin].Deposit(pool.Address, "btc", fixed.New(5_000_000))
	g, first, _ := c.funded()
	second, account := c.depositor(5)
	c.deposit(account, "btc", oneBitcoin)
	c.minute()
	c.minute()
	c.advances(g)
	c.ok(withoutPrices(g).Judge("a test"))
	withdraw := func(w plantest.Wallet) uint64 {
		id, grammar := c.State.NextOutflow, c.State.Grammar()
		c.Ask(w, address.Command{
			Action: address.ActionWithdraw, Pool: "btc", Amount: grammar.Amount("btc", "20000"), To: plantest.WalletOf(t, 99).ID, MaxFee: grammar.Amount("btc", "5000"),
		})
		return id
	}
	planned := func(payout uint64) ledger.Batch {
		for range 60 {
			if o, _ := c.State.Outflows.Get(payout); o.Batch != 0 {
				b, _ := c.State.Batches.Get(o.Batch)
				return b
			}
			c.Tick(15_000)
		}
		t.Fatal("the payout was not planned")
		return ledger.Batch{}
	}
	shared := withdraw(first)
	fork := c.State.Frozen()
	abandoned := planned(shared)
	for range 3 {
		c.minute()
	}
	c.look(g)

	*c.State = *fork
	b := planned(withdraw(second))
	if b.ID != abandoned.ID || b.Anchor != abandoned.Anchor || len(abandoned.Outflows) != 1 || len(b.Outflows) != 2 {
		t.Fatalf("the batches are %+v and %+v", abandoned, b)
	}
	g.replayed = c.State.Frozen()
	_, err := g.compareWithChains(t.Context(), progress{})
	c.ok(err)
	if d := c.deductionAfterWithholding(g, account); d.paid == d.planned {
		t.Errorf("a payout that was never sent counts as paid: %+v", d)
	}
}
