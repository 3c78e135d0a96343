package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// What a pool loses, bonds in another coin take over as debt: depositors have lost nothing, and
// who locks the coin that is owed buys the other bond free.
func TestBondsInOtherCoinsTakeLossesOver(t *testing.T) {
	c, lender, borrower, _, _ := bonded(t, "", "")
	bare := c.Apart()
	bare.Accepts(lender, liquidateCommand(bare, borrower, "max", "", "0"))
	loss := lendersLoss(bare)

	owner, m := BTCWallet(8), c.State.Epoch().Members[0].ID
	c.Deposit(c.Open(owner), "btc", PurposeSupply, "110000000")
	c.Accepts(owner, lockCommand(c, 0, "btc", "100000000"))
	c.Refresh()
	id := c.State.BondID(m, "btc")
	c.Accepts(lender, liquidateCommand(c, borrower, "max", "", "0"))
	owes := func() fixed.Int {
		p := At(&c.State.Pools, "usdt.eth")
		return Must(fixed.MulDivCeil(At(&c.State.Accounts, id).Position("usdt.eth").Debt, p.BorrowIndex, fixed.Ray))
	}
	if p := At(&c.State.Pools, "usdt.eth"); !lendersLoss(c).IsZero() || p.Frozen || !near(owes(), loss) {
		t.Fatalf("deficit %s, frozen %v, the bond owes %s of a loss of %s", p.Deficit, p.Frozen, owes(), loss)
	}
	if n, _ := c.State.Market("btc"); (n.CoverBps > 100) != c.State.Has(core.IndebtedBonds) { // more than its treasury
		t.Errorf("under protocol version %d, a bond that owes covers %d", c.State.Version, n.CoverBps)
	}
	if code := NewExecution(c.State.View()).EndBond(id, At(&c.State.Bonds, id)); code != HasDebt {
		t.Errorf("its owner has it back while it owes: %s", code)
	}

	// Any liquidator settles it as other debts, once it is below HF 1.
	w := c.Apart()
	w.Prices("1000000000000", "250000000000", "100000000") // a third
	if code := w.Ask(lender, releaseCommand(c, m, "btc")); code != InsufficientBalance {
		t.Errorf("a stranger: %s", code)
	}
	w.Tick(120_000)
	w.Prices("1000000000000", "250000000000", "100000000")
	if h, code := w.State.Health(id); code != OK || h.HF == nil || !h.HF.Less(fixed.Wad) {
		t.Fatalf("health of the bond: %+v %s", h, code)
	}
	if _, code := LendingOf(w.State).Liquidate(AccountOf(w, lender), id, "usdt.eth", "btc", fixed.Max); code != OK {
		t.Errorf("liquidation: %s", code)
	}

	other := ETHWallet(9)
	c.Deposit(c.Open(other), "usdt.eth", PurposeSupply, "50000000000")
	c.Accepts(other, lockCommand(c, 0, "usdt.eth", "40000000000"))
	left := LendingOf(c.State).SuppliedIn(c.State.BondID(m, "usdt.eth"), "usdt.eth")
	if !owes().IsZero() || !near(left, Must(fixed.Sub(fixed.New(40_000_000_000), loss))) {
		t.Errorf("the bond owes %s, and the one that paid has %s left", owes(), left)
	}
	if err := c.State.Check(); err != nil {
		t.Error(err)
	}
}

// Beyond what a bond bears by the worse price the loss is Deficit, and without a price all of it.
func TestBondsTakeNoMoreThanTheyBear(t *testing.T) {
	c, lender, borrower, _, _ := bonded(t, "", "")
	owner := BTCWallet(8)
	c.Deposit(c.Open(owner), "btc", PurposeSupply, "10000000")
	c.Accepts(owner, lockCommand(c, 0, "btc", "10000000"))
	id := c.State.BondID(c.State.Epoch().Members[0].ID, "btc")
	c.Refresh()
	old := c.Apart()
	old.State.Millis += 121_000
	if most := LendingOf(old.State).MayTakeOver(id, "usdt.eth"); !most.IsZero() {
		t.Errorf("by old prices it bears %s", most)
	}
	most := LendingOf(c.State).MayTakeOver(id, "usdt.eth")
	c.Accepts(lender, liquidateCommand(c, borrower, "max", "", "0"))
	h, code := c.State.Health(id)
	if code != OK || h.HF == nil || Must(fixed.Add(*h.HF, fixed.New(1e15))).Less(fixed.Wad) {
		t.Errorf("the bond is at %v, %s", h.HF, code)
	}
	if loss := lendersLoss(c); loss.IsZero() || most.IsZero() {
		t.Errorf("lenders lose %s beside a bond that bears %s", loss, most)
	}
}
