package ledger

import (
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

func (c *cluster) hasClaim(id AccountID) bool {
	return slices.ContainsFunc(must(c.s.Claims()), func(claim Claim) bool { return claim.Account == id })
}

func TestDepositorVotedIntoInsuranceLosesNothing(t *testing.T) {
	c, lender, borrower, _, _ := bonded(t, "1000000", "", underRules(4))
	depositor := ethWallet(10)
	id := c.open(depositor)
	c.deposit(id, "usdt.eth", PurposeSupply, "20000000000")
	shares, cover := lendingOf(c.s).SupplyShares(id, "usdt.eth"), c.s.CoverBps()
	c.voted(setting1("", "insurance", id))
	c.voted(setting1("", "insurance_bps", "0")) // A later vote does not change the account's role.
	c.restart()
	c.refresh()
	if got := c.s.CoverBps(); got > cover+1 {
		t.Errorf("the vote raised the first-loss cover from %d to %d", cover, got)
	}
	c.accepts(lender, c.liquidate(borrower, "max", "", "0"))
	if c.lendersLoss().IsZero() {
		t.Error("the account has paid for bad debt before the lenders")
	}
	c.loseCustody("usdt.eth", "8000000000")
	deficit := c.s.Pools.at("usdt.eth").Deficit
	if got := lendingOf(c.s).SupplyShares(id, "usdt.eth"); got != shares || deficit.IsZero() || !c.hasClaim(id) {
		t.Fatalf("%s of %s shares are left beside a deficit of %s; it has a claim: %v", got, shares, deficit, c.hasClaim(id))
	}
	c.accepts(depositor, c.cover("usdt.eth", deficit.String()))
	if left := c.s.Pools.at("usdt.eth").Deficit; !left.IsZero() {
		t.Errorf("the account's own request leaves a deficit of %s", left)
	}
}

func TestEarlierInsuranceAccountKeepsItsRole(t *testing.T) {
	c, lender, borrower := lent(t, underRules(3), quick)
	earlier, later := accountOf(c, lender), accountOf(c, borrower)
	c.voted(setting1("", "insurance", earlier))
	c.s.Version = 4
	c.voted(setting1("", "insurance", earlier+","+later))
	if c.hasClaim(earlier) || !c.hasClaim(later) {
		t.Errorf("the earlier account has a claim: %v; the later one: %v", c.hasClaim(earlier), c.hasClaim(later))
	}
	c.voted(setting1("", "insurance", later))
	c.voted(setting1("", "insurance", later+","+earlier))
	if !c.hasClaim(earlier) {
		t.Error("an account that was removed and named again has no claim")
	}
}

// bondWithTinyDebt has a bond of 40,000 USDT take over the cost of one ordinary Bitcoin fee bump.
func bondWithTinyDebt(t *testing.T, version uint64) (c *cluster, lender, borrower wallet, bond AccountID) {
	t.Helper()
	c, lender, borrower = lent(t, underRules(version), quick, func(g *Genesis) { g.Params.DeviationBps = 10_000 })
	operator, saver := ethWallet(8), btcWallet(9)
	c.deposit(c.open(operator), "usdt.eth", PurposeSupply, "50000000000")
	c.deposit(c.open(saver), "btc", PurposeSupply, "10000000")
	c.accepts(operator, c.lock(0, "usdt.eth", "40000000000"))
	c.refresh()
	c.accepts(borrower, c.borrowUSDT("37000000000"))
	c.settle()
	c.withdrawBTC(saver, "5000000")
	c.tick(1000)
	c.mine(Bitcoin, payouts.FirstBumpBlocks)
	c.tick(1000)
	c.refresh()
	c.pay(c.payment())
	bond = c.s.BondID(c.s.Epoch().Members[0].ID, "usdt.eth")
	if debt := c.s.Accounts.at(bond).Position("btc").Debt; debt.IsZero() || fixed.New(1000).Less(debt) {
		t.Fatalf("the bond owes %s sat", debt)
	}
	return c, lender, borrower, bond
}

func TestBondWithTinyDebtStillPays(t *testing.T) {
	for version, pays := range map[uint64]bool{3: false, 4: true} {
		c, lender, borrower, _ := bondWithTinyDebt(t, version)
		if cover := c.s.CoverBps(); (cover > 2_000) != pays {
			t.Errorf("protocol version %d: the first-loss cover is %d", version, cover)
		}
		c.prices("3000000000000", "250000000000", "100000000")
		c.refresh()
		c.refresh()
		c.accepts(lender, c.liquidate(borrower, "max", "", "0"))
		if p := c.s.Pools.at("usdt.eth"); p.Deficit.IsZero() != pays || p.Frozen == pays {
			t.Errorf("protocol version %d: depositors bear %s, and the pool is frozen: %v", version, p.Deficit, p.Frozen)
		}
	}
}

// A fine of the whole bond leaves what the debt needs, also when no price is fresh.
func TestBondWithDebtPaysItsFine(t *testing.T) {
	c, _, _, bond := bondWithTinyDebt(t, 4)
	c.tick(130_000)
	if code := c.say(3, KindEvidence, c.contradiction([]int{0, 1, 2}, []int{0, 1, 3})); code != OK {
		t.Fatal(code)
	}
	c.tick(30_000)
	h, _ := c.s.Health(bond)
	if left := lendingOf(c.s).SuppliedIn(bond, "usdt.eth"); fixed.New(1_000_000).Less(left) || h.CollValue.Less(h.DebtValue) {
		t.Errorf("%s is left for a debt worth %s", left, h.DebtValue)
	}
}

// Before IndebtedBonds, an insurance account with debt pays nothing, but asking it accrues interest.
// A network fee is a loss that arrives while the pools have not accrued, which the differential test
// needs in order to compare that side effect.
func TestInsurerWithDebtPaysNoNetworkFee(t *testing.T) {
	c := seated(t)
	operator, borrower := ethWallet(8), btcWallet(9)
	insurer := c.open(borrower)
	c.deposit(c.open(operator), "usdt.eth", PurposeSupply, "50000000000")
	c.deposit(insurer, "btc", PurposeSupply, "100000000")
	c.accepts(operator, c.lock(0, "usdt.eth", "40000000000"))
	c.refresh()
	c.accepts(borrower, c.borrowUSDT("1000000000"))
	c.settle()
	c.s.Params.Insurance = []AccountID{insurer}
	shares := lendingOf(c.s).SupplyShares(insurer, "btc")
	c.quenched() // The cluster pays the fees for moving its coins.
	c.refreshed()
	c.settled()
	if got := lendingOf(c.s).SupplyShares(insurer, "btc"); got != shares || c.s.Pools.at("btc").FeeLosses.IsZero() {
		t.Errorf("%s of %s shares are left after fees of %s", got, shares, c.s.Pools.at("btc").FeeLosses)
	}
}
