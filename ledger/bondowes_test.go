package ledger

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// What a pool loses, bonds in another coin take over as debt: depositors have lost nothing, and
// who locks the coin that is owed buys the other bond free.
func TestBondsInOtherCoinsTakeLossesOver(t *testing.T) {
	c, lender, borrower, _, _ := bonded(t, "", "")
	bare := c.apart()
	bare.accepts(lender, bare.liquidate(borrower, "max", "", "0"))
	loss := bare.lendersLoss()

	owner, m := btcWallet(8), c.s.Epoch().Members[0].ID
	c.deposit(c.open(owner), "btc", PurposeSupply, "110000000")
	c.accepts(owner, c.lock(0, "btc", "100000000"))
	c.refresh()
	id := c.s.BondID(m, "btc")
	c.accepts(lender, c.liquidate(borrower, "max", "", "0"))
	owes := func() fixed.Int {
		p := c.s.Pools.at("usdt.eth")
		return must(fixed.MulDivCeil(c.s.Accounts.at(id).Position("usdt.eth").Debt, p.BorrowIndex, fixed.Ray))
	}
	if p := c.s.Pools.at("usdt.eth"); !c.lendersLoss().IsZero() || p.Frozen || !near(owes(), loss) {
		t.Fatalf("deficit %s, frozen %v, the bond owes %s of a loss of %s", p.Deficit, p.Frozen, owes(), loss)
	}
	if n, _ := c.s.Market("btc"); (n.CoverBps > 100) != c.s.Has(core.IndebtedBonds) { // more than its treasury
		t.Errorf("under protocol version %d, a bond that owes covers %d", c.s.Version, n.CoverBps)
	}
	if code := (&execution{s: c.s.View()}).endBond(id, c.s.Bonds.at(id)); code != HasDebt {
		t.Errorf("its owner has it back while it owes: %s", code)
	}

	// Any liquidator settles it as other debts, once it is below HF 1.
	w := c.apart()
	w.prices("1000000000000", "250000000000", "100000000") // a third
	if code := w.ask(lender, c.release(m, "btc")); code != InsufficientBalance {
		t.Errorf("a stranger: %s", code)
	}
	w.tick(120_000)
	w.prices("1000000000000", "250000000000", "100000000")
	if h, code := w.s.Health(id); code != OK || h.HF == nil || !h.HF.Less(fixed.Wad) {
		t.Fatalf("health of the bond: %+v %s", h, code)
	}
	if _, code := lendingOf(w.s).Liquidate(accountOf(w, lender), id, "usdt.eth", "btc", fixed.Max); code != OK {
		t.Errorf("liquidation: %s", code)
	}

	other := ethWallet(9)
	c.deposit(c.open(other), "usdt.eth", PurposeSupply, "50000000000")
	c.accepts(other, c.lock(0, "usdt.eth", "40000000000"))
	left := lendingOf(c.s).SuppliedIn(c.s.BondID(m, "usdt.eth"), "usdt.eth")
	if !owes().IsZero() || !near(left, must(fixed.Sub(fixed.New(40_000_000_000), loss))) {
		t.Errorf("the bond owes %s, and the one that paid has %s left", owes(), left)
	}
	if err := c.s.Check(); err != nil {
		t.Error(err)
	}
}

// Beyond what a bond bears by the worse price the loss is Deficit, and without a price all of it.
func TestBondsTakeNoMoreThanTheyBear(t *testing.T) {
	c, lender, borrower, _, _ := bonded(t, "", "")
	owner := btcWallet(8)
	c.deposit(c.open(owner), "btc", PurposeSupply, "10000000")
	c.accepts(owner, c.lock(0, "btc", "10000000"))
	id := c.s.BondID(c.s.Epoch().Members[0].ID, "btc")
	c.refresh()
	old := c.apart()
	old.s.Millis += 121_000
	if most := lendingOf(old.s).MayTakeOver(id, "usdt.eth"); !most.IsZero() {
		t.Errorf("by old prices it bears %s", most)
	}
	most := lendingOf(c.s).MayTakeOver(id, "usdt.eth")
	c.accepts(lender, c.liquidate(borrower, "max", "", "0"))
	h, code := c.s.Health(id)
	if code != OK || h.HF == nil || must(fixed.Add(*h.HF, fixed.New(1e15))).Less(fixed.Wad) {
		t.Errorf("the bond is at %v, %s", h.HF, code)
	}
	if loss := c.lendersLoss(); loss.IsZero() || most.IsZero() {
		t.Errorf("lenders lose %s beside a bond that bears %s", loss, most)
	}
}
