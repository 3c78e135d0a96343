package ledger_test

import (
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

func hasClaim(c *Cluster, id AccountID) bool {
	return slices.ContainsFunc(Must(c.State.Claims()), func(claim Claim) bool { return claim.Account == id })
}

func TestDepositorVotedIntoInsuranceLosesNothing(t *testing.T) {
	c, lender, borrower, _, _ := bonded(t, "1000000", "", UnderRules(NewestRules))
	depositor := ETHWallet(10)
	id := c.Open(depositor)
	c.Deposit(id, "usdt.eth", PurposeSupply, "20000000000")
	shares, cover := LendingOf(c.State).SupplyShares(id, "usdt.eth"), c.State.CoverBps()
	c.Voted(SetProposal("", "insurance", id))
	c.Voted(SetProposal("", "insurance_bps", "0")) // A later vote does not change the account's role.
	c.Restart()
	c.Refresh()
	if got := c.State.CoverBps(); got > cover+1 {
		t.Errorf("the vote raised the first-loss cover from %d to %d", cover, got)
	}
	c.Accepts(lender, liquidateCommand(c, borrower, "max", "", "0"))
	if lendersLoss(c).IsZero() {
		t.Error("the account has paid for bad debt before the lenders")
	}
	loseCustody(c, "usdt.eth", "8000000000")
	deficit := At(&c.State.Pools, "usdt.eth").Deficit
	if got := LendingOf(c.State).SupplyShares(id, "usdt.eth"); got != shares || deficit.IsZero() || !hasClaim(c, id) {
		t.Fatalf("%s of %s shares are left beside a deficit of %s; it has a claim: %v", got, shares, deficit, hasClaim(c, id))
	}
	c.Accepts(depositor, coverCommand(c, "usdt.eth", deficit.String()))
	if left := At(&c.State.Pools, "usdt.eth").Deficit; !left.IsZero() {
		t.Errorf("the account's own request leaves a deficit of %s", left)
	}
}

func TestEarlierInsuranceAccountKeepsItsRole(t *testing.T) {
	c, lender, borrower := Lent(t, UnderRules(3), quick)
	earlier, later := AccountOf(c, lender), AccountOf(c, borrower)
	c.Voted(SetProposal("", "insurance", earlier))
	c.State.Version = LatestRules()
	c.Voted(SetProposal("", "insurance", earlier+","+later))
	if hasClaim(c, earlier) || !hasClaim(c, later) {
		t.Errorf("the earlier account has a claim: %v; the later one: %v", hasClaim(c, earlier), hasClaim(c, later))
	}
	c.Voted(SetProposal("", "insurance", later))
	c.Voted(SetProposal("", "insurance", later+","+earlier))
	if !hasClaim(c, earlier) {
		t.Error("an account that was removed and named again has no claim")
	}
}

// bondWithTinyDebt has a bond of 40,000 USDT take over the cost of one ordinary Bitcoin fee bump.
func bondWithTinyDebt(t *testing.T, version uint64) (c *Cluster, lender, borrower Wallet, bond AccountID) {
	t.Helper()
	c, lender, borrower = Lent(t, UnderRules(version), quick, func(g *Genesis) { g.Params.DeviationBps = 10_000 })
	operator, saver := ETHWallet(8), BTCWallet(9)
	c.Deposit(c.Open(operator), "usdt.eth", PurposeSupply, "50000000000")
	c.Deposit(c.Open(saver), "btc", PurposeSupply, "10000000")
	c.Accepts(operator, lockCommand(c, 0, "usdt.eth", "40000000000"))
	c.Refresh()
	c.Accepts(borrower, c.BorrowUSDT("37000000000"))
	c.Settle()
	c.WithdrawBTC(saver, "5000000")
	c.Tick(1000)
	c.MineSlowly(Bitcoin, payouts.FirstBumpBlocks)
	c.Tick(1000)
	c.Refresh()
	c.Pay(c.Payment())
	bond = c.State.BondID(c.State.Epoch().Members[0].ID, "usdt.eth")
	if debt := At(&c.State.Accounts, bond).Position("btc").Debt; debt.IsZero() || fixed.New(1000).Less(debt) {
		t.Fatalf("the bond owes %s sat", debt)
	}
	return c, lender, borrower, bond
}

func TestBondWithTinyDebtStillPays(t *testing.T) {
	for version, pays := range map[uint64]bool{3: false, NewestRules: true} {
		c, lender, borrower, _ := bondWithTinyDebt(t, version)
		if cover := c.State.CoverBps(); (cover > 2_000) != pays {
			t.Errorf("protocol version %d: the first-loss cover is %d", version, cover)
		}
		c.Prices("3000000000000", "250000000000", "100000000")
		c.Refresh()
		c.Refresh()
		c.Accepts(lender, liquidateCommand(c, borrower, "max", "", "0"))
		if p := At(&c.State.Pools, "usdt.eth"); p.Deficit.IsZero() != pays || p.Frozen == pays {
			t.Errorf("protocol version %d: depositors bear %s, and the pool is frozen: %v", version, p.Deficit, p.Frozen)
		}
	}
}

// A fine of the whole bond leaves what the debt needs, also when no price is fresh.
func TestBondWithDebtPaysItsFine(t *testing.T) {
	c, _, _, bond := bondWithTinyDebt(t, NewestRules)
	c.Tick(130_000)
	if code := c.Say(3, KindEvidence, contradiction(c, []int{0, 1, 2}, []int{0, 1, 3})); code != OK {
		t.Fatal(code)
	}
	c.Tick(30_000)
	h, _ := c.State.Health(bond)
	if left := LendingOf(c.State).SuppliedIn(bond, "usdt.eth"); fixed.New(1_000_000).Less(left) || h.CollValue.Less(h.DebtValue) {
		t.Errorf("%s is left for a debt worth %s", left, h.DebtValue)
	}
}

// Before IndebtedInsurers, an insurance account with debt pays nothing. Before IndebtedBonds, asking it accrues interest.
// A network fee is a loss that arrives while the pools have not accrued, which the differential test
// needs in order to compare that side effect.
func TestInsurerWithDebtAndNetworkFees(t *testing.T) {
	c := seated(t)
	operator, borrower := ETHWallet(8), BTCWallet(9)
	insurer := c.Open(borrower)
	c.Deposit(c.Open(operator), "usdt.eth", PurposeSupply, "50000000000")
	c.Deposit(insurer, "btc", PurposeSupply, "100000000")
	c.Accepts(operator, lockCommand(c.Cluster, 0, "usdt.eth", "40000000000"))
	c.Refresh()
	c.Accepts(borrower, c.BorrowUSDT("1000000000"))
	c.Settle()
	c.State.Params.Insurance = []AccountID{insurer}
	shares := LendingOf(c.State).SupplyShares(insurer, "btc")
	c.quenched() // The cluster pays the fees for moving its coins.
	c.refreshed()
	c.settled()
	if c.State.Has(core.IndebtedInsurers) {
		shares = LessOrZero(shares, At(&c.State.Pools, "btc").FeeLosses)
	}
	if got := LendingOf(c.State).SupplyShares(insurer, "btc"); got != shares || At(&c.State.Pools, "btc").FeeLosses.IsZero() {
		t.Errorf("%s of %s shares are left after fees of %s", got, shares, At(&c.State.Pools, "btc").FeeLosses)
	}
}
