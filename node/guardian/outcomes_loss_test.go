package guardian

import (
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
)

// The ICP adapter reports such a spend after another transfer has reused the payout's number.
func TestAForeignSpendDoesNotUndoAPaidOutcome(t *testing.T) {
	c := newBondedCluster(t, wholeCoin)
	who := c.supply(wholeCoin)
	c.lose()
	b, g := c.withdraw(who, 4_000_000), c.guardians[0]
	c.replay(g, b, ledger.OutcomePaid)
	g.observed = map[string]chains.Observations{b.Chain: {Spends: []chains.SeenSpend{{Anchor: b.Anchor, Batch: b.ID, Final: true, Foreign: true}}}}
	c.ok(g.recordPayouts())
	if claims, err := g.Claims(); err != nil || claims[who.account] != 96_000_000 {
		t.Errorf("claims %v, %v", claims, err)
	}
}

// The accepted root has only the first attempt of a batch that a later attempt has paid, and the cluster is gone.
func TestAPayoutByALaterAttemptStaysDeductedInAnOlderRoot(t *testing.T) {
	c, g, w, account := tokenDepositor(t)
	batch := c.planTokenPayout(w)
	c.advances(withoutPrices(g))
	older := snapshot{g.books, g.cert}
	c.chains[ledger.Ethereum].Congest(1 << 60)
	c.chains[ledger.Ethereum].SetFees(c.Batch(batch).Newest().Ethereum.FeeCap/2, 1)
	for range 5 {
		c.minute()
	}
	c.chains[ledger.Ethereum].Congest(0)
	for range 3 {
		c.minute()
	}
	c.advances(g)
	b, _ := c.State.Batches.Get(batch)
	if status, _ := g.outcomes(c.State).status(b, b.Outflows[0]); status != payoutPaid || len(b.Attempts) < 2 {
		t.Fatalf("the batch has the status %d and %d attempts", status, len(b.Attempts))
	}
	for range 3 {
		c.leap(baseInterval)
		c.minute()
		c.advances(g)
	}
	c.ok(g.Judge("a test"))
	c.set(func() { c.noLog = true })
	g.Nodes = []string{c.serverWith("/v1/books", func(w http.ResponseWriter, _ *http.Request) { _ = ledger.WriteBooks(w, older.state, older.cert) })}
	c.ok(g.Accept(t.Context(), older.root()))
	r := c.look(g)
	got, err := g.claimsIn(g.books)
	c.ok(err)
	if d := got.deductions[account]; d.planned == 0 || d.current != d.planned {
		t.Errorf("the deduction is %+v, the warning is %q, and maySlash returns %v", d, r.Warning, g.maySlash())
	}
}

// The guardian accepts the root after a gap, as its alarm advises, and later returns to its own former snapshot.
func TestANewCursorFindsAPayoutInAnAcceptedGap(t *testing.T) {
	c, g, w, account := tokenDepositor(t)
	older := snapshot{g.books, g.cert}
	c.crossWithoutSegment(withoutPrices(g), c.payOutToken(w))
	c.ok(g.Accept(t.Context(), c.State.Root))
	c.look(g)
	c.ok(g.Judge("a test"))
	g.Nodes = append(g.Nodes, c.serverWith("/v1/books", func(w http.ResponseWriter, _ *http.Request) { _ = ledger.WriteBooks(w, older.state, older.cert) }))
	c.ok(g.Accept(t.Context(), older.root()))
	c.look(g)
	if r := c.look(g); !strings.Contains(r.Warning, "have not shown them: eth") {
		t.Errorf("the warning is %q", r.Warning)
	}
	c.ok(os.Remove(g.at(cursorFileOf(ledger.Ethereum))))
	c.look(g)
	if d := c.deductionAfterWithholding(g, account); d.paid != d.planned {
		t.Errorf("the deduction is %+v", d)
	}
}
