package guardian

import (
	"net/http"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// The guardian has checked the payout. It then accepts a root from before its batch, and the cluster is gone.
func TestARootBeforeACheckedPayoutRaisesAWarning(t *testing.T) {
	const warning = "would compensate the payouts among them again"
	c, g, w, _ := tokenDepositor(t)
	older := snapshot{g.books, g.cert}
	c.payOutToken(w)
	c.minute()
	c.advances(withoutPrices(g))
	for range 3 {
		c.leap(baseInterval)
		c.minute()
		if r := c.advances(g); strings.Contains(r.Warning, warning) {
			t.Errorf("the warning is already %q", r.Warning)
		}
	}
	c.ok(g.Judge("a test"))
	c.set(func() { c.noLog = true })
	g.Nodes = []string{c.serverWith("/v1/books", func(w http.ResponseWriter, _ *http.Request) { _ = ledger.WriteBooks(w, older.state, older.cert) })}
	c.ok(g.Accept(t.Context(), older.root()))
	if r := c.look(g); !strings.Contains(r.Warning, warning) {
		t.Errorf("the warning is %q", r.Warning)
	}
}

// The accepted root has a batch open whose transaction is deep, and the batch's segment arrives one look late.
func TestTheDeepSpendOfAnOpenBatchIsKept(t *testing.T) {
	c, g, w, account := tokenDepositor(t)
	batch := c.planTokenPayout(w)
	c.distort = func(body any) any {
		if _, ok := body.(ledger.FinalFact); ok {
			return ledger.FinalFact{}
		}
		return body
	}
	c.round()
	c.minute()
	c.chains[ledger.Ethereum].Mine(300)
	c.minute()
	c.minute()
	c.ok(withoutPrices(g).Accept(t.Context(), c.State.Root))
	if g.books.BatchDone(batch) {
		t.Fatal("the batch is not open")
	}
	c.ok(g.Judge("a test"))
	c.distort = nil
	c.minute()
	c.crossWithoutSegment(g, batch)
	c.look(g)
	r := c.look(g)
	if d := c.deductionAfterWithholding(g, account); d.current != d.planned {
		t.Errorf("the deduction is %+v, and the warning is %q", d, r.Warning)
	}
}

// Two histories give one batch number and anchor to different payouts. Only the abandoned one was paid.
func TestAnOutcomeOfAnotherHistoryDeductsNothing(t *testing.T) {
	c, g, w, account := tokenDepositor(t)
	c.ok(withoutPrices(g).Judge("a test"))
	fork := c.State.Frozen()
	first, _ := c.State.Batches.Get(c.payOutToken(w))
	c.look(g)

	*c.State = *fork
	payee, err := address.ParseCAIP10(plantest.EVMCAIP2 + ":" + plantest.Payee)
	c.ok(err)
	grammar := c.State.Grammar()
	c.Ask(w, address.Command{
		Action: address.ActionWithdraw, Pool: "usdt.eth", Amount: grammar.Amount("usdt.eth", "2000000000"), To: payee, MaxFee: grammar.Amount("usdt.eth", "100000000"),
	})
	for range 4 {
		c.Tick(15_000)
	}
	if b, _ := c.State.Batches.Get(first.ID); b.Anchor == "" || b.Anchor != first.Anchor {
		t.Fatalf("the anchors are %q and %q", first.Anchor, b.Anchor)
	}
	g.replayed = c.State.Frozen()
	_, err = g.compareWithChains(t.Context(), progress{})
	c.ok(err)
	if d := c.deductionAfterWithholding(g, account); d.paid == d.planned {
		t.Errorf("a payout that was never sent counts as paid: %+v", d)
	}
}
