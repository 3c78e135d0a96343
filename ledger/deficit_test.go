package ledger

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// loseCustody has a pool lose an amount as it would to a network fee.
func (c *cluster) loseCustody(pool, units string) {
	x := &execution{s: c.s}
	lendingOf(c.s).Sync()
	x.payouts().BookFee(pool, fixed.Int{}, n(units))
	lendingOf(c.s).RefreshRates()
}

// socialised passes both votes. The cluster needs soon.
func (c *cluster) socialised(pool string) {
	c.t.Helper()
	p := Proposal{Kind: ProposeSocialise, Text: "x", Pool: pool}
	c.carried(p)
	c.tick(6_000)
	for i := range 3 {
		c.yes(i, p)
	}
	if c.tick(6_000); !c.s.Pools.at(pool).Deficit.IsZero() || c.s.Pools.at(pool).Impaired.Open {
		c.t.Fatal("the deficit was not socialized")
	}
}

// withdrawMostUSDT returns how many USDT a lender could withdraw.
func (c *cluster) withdrawMostUSDT(w wallet) int {
	most := c.s.MaxWithdraw(accountOf(c, w), "usdt.eth")
	c.accepts(w, c.payout(address.ActionWithdraw, "usdt.eth", most.String(), payeeETH, "10000000"))
	c.settle()
	return wholeUSDT(most)
}

func TestFirstToWithdrawBearsAnEqualPartOfADeficit(t *testing.T) {
	c, stayer, _ := lent(t, underRules(NewestRules), soon)
	runner, half := c.lenderOf(8, 100_000), c.lenderOf(9, 100_000)
	c.refresh()
	c.loseCustody("usdt.eth", "30000000000")
	if code := c.ask(runner, c.lock(0, "usdt.eth", "5000000000")); code != DeficitLimit {
		t.Errorf("the runner hides their share in a bond: %s", code)
	}
	ran := c.withdrawMostUSDT(runner)
	c.refresh()
	c.accepts(half, c.payout(address.ActionWithdraw, "usdt.eth", "50000000000", payeeETH, "10000000"))
	c.settle()
	c.socialised("usdt.eth")
	wantAbout(t, "the runner", ran+c.usdtOf(runner), 90_000)
	wantAbout(t, "the lender who withdrew half", 50_000+c.usdtOf(half), 90_000)
	wantAbout(t, "the lender who stayed", c.usdtOf(stayer), 90_000)
}

func TestInheritedDeficitIsChargedByTheHoldingsAtTheFreeze(t *testing.T) {
	c, stayer, borrower := dipped(t, btcSound, underRules(NewestRules), soon)
	runner, liquidator := c.lenderOf(8, 100_000), c.lenderOf(9, 28_575)
	c.btcAt(btcCrashed)
	c.inheritDeficit(liquidator, borrower)
	ran := c.withdrawMostUSDT(runner)
	c.socialised("usdt.eth")
	wantAbout(t, "the runner", ran+c.usdtOf(runner), 100_000-usualLoss/2)
	wantAbout(t, "the lender who stayed", c.usdtOf(stayer), 100_000-usualLoss/2)
}

func TestBadDebtLowersTheDeficitLimits(t *testing.T) {
	c, stayer, borrower := dipped(t, btcSound, underRules(NewestRules), soon)
	runner, liquidator := c.lenderOf(8, 100_000), c.lenderOf(9, 100_000)
	c.loseCustody("usdt.eth", "30000000000")
	c.btcAt(btcCrashed)
	c.accepts(liquidator, c.liquidate(borrower, "max", "", "0"))
	ran := c.withdrawMostUSDT(runner)
	c.socialised("usdt.eth")
	wantAbout(t, "the runner, compared with the lender who stayed", ran+c.usdtOf(runner), c.usdtOf(stayer))
}

func TestTreasuryPaysADeficitBeforeTheLenders(t *testing.T) {
	c, lender, borrower := dipped(t, btcSound, underRules(NewestRules), soon)
	c.loseCustody("usdt.eth", "100000000")
	c.s.Millis += 365 * 86_400_000
	c.s.Raw = c.s.Millis
	c.tick(15_000)
	had := c.usdtOf(lender)
	if treasury := wholeUSDT(c.s.Pools.at("usdt.eth").TreasuryBalance()); treasury < 100 || c.usdtOwed(borrower) < 38_000 {
		t.Fatalf("a year of interest has left %d USDT in the treasury", treasury)
	}
	c.socialised("usdt.eth")
	wantAbout(t, "the lender", c.usdtOf(lender), had)
}

// After a disaster recovery, a lost payout of 0.01 BTC has spent a coin of 0.9 BTC.
func TestLossOfACoinIsCountedNetOfItsChange(t *testing.T) {
	for _, bonded := range []bool{false, true} {
		c := seated(t, underRules(NewestRules), soon)
		w, operator := btcWallet(2), btcWallet(3)
		f := c.deposit(c.open(w), "btc", PurposeSupply, "90000000")
		c.deposit(c.open(operator), "btc", PurposeSupply, "50000000")
		c.refresh()
		if bonded {
			c.accepts(operator, c.lock(0, "btc", "50000000"))
		}
		c.quenched()
		c.refreshed()
		c.all(KindForeign, ForeignFact{Chain: Bitcoin, Resource: f.ID, TxID: "hidden", Height: c.s.Tips.at(Bitcoin).Height, Block: "b"})
		c.some(3, KindInflow, c.vaultCoin(address.RoleMinter, 1, "89000000"))
		if deficit := c.s.Pools.at("btc").Deficit; deficit != n("1000000") {
			t.Errorf("bonded %v: the deficit is %s", bonded, deficit)
		}
		c.socialised("btc")
		lender, bond := c.holdsBTC(accountOf(c.cluster, w)), c.holdsBTC(c.s.BondID(c.s.Genesis.Epoch.Members[0].ID, "btc"))
		if bonded && (lender != n("90000000") || bond != n("49000000")) || !bonded && !near(lender, n("89357142")) {
			t.Errorf("bonded %v: the lender has %s sat, and the bond %s", bonded, lender, bond)
		}
	}
}

// One bump from 2 to 80 sat/vB costs more than 0.5% of a pool of 0.02 BTC, but only about 5 USD.
func TestFeeBumpFreezesNoPool(t *testing.T) {
	c := running(t, underRules(NewestRules), func(g *Genesis) { g.Chains[0].MaxRate = 200_000 })
	w := btcWallet(2)
	c.deposit(c.open(w), "btc", PurposeSupply, "2000000")
	c.refresh()
	c.accepts(w, c.payout(address.ActionWithdraw, "btc", "100000", payeeBTC(1), "30000"))
	c.tick(1_000)
	c.feeRate(Bitcoin, 80_000, 0)
	c.mine(Bitcoin, 6)
	c.tick(1_000)
	c.pay(c.payment())
	if p := c.s.Pools.at("btc"); p.Frozen || p.Deficit.Less(n("10000")) {
		t.Errorf("deficit %s, frozen: %v", p.Deficit, p.Frozen)
	}
	if c.loseCustody("btc", "200000"); !c.s.Pools.at("btc").Frozen {
		t.Error("a deficit of more than 100 USD does not freeze the pool")
	}
}

// inheritDeficit liquidates a borrower under protocol version 3 at most, where bad debt becomes a Deficit.
func (c *cluster) inheritDeficit(liquidator, borrower wallet) {
	c.t.Helper()
	version := c.s.Version
	c.s.Version = min(version, 3)
	c.accepts(liquidator, c.liquidate(borrower, "max", "", "0"))
	c.s.Version = version
}

// lendersLoss is what the last entry has left for the lenders of USDT: as a Deficit, or by the supply index.
func (c *cluster) lendersLoss() fixed.Int {
	if e, shared := c.event(EventBadDebtShared); shared {
		return n(e.Amount)
	}
	return c.s.Pools.at("usdt.eth").Deficit
}

// A loaded state rates every pool anew, so a running one must not skip a pool whose price has changed.
func TestSmallDeficitFreezesAPoolAsSoonAsItsPriceRises(t *testing.T) {
	c := running(t, underRules(NewestRules))
	c.deposit(c.open(btcWallet(2)), "btc", PurposeSupply, "2000000")
	c.refresh()
	c.loseCustody("btc", "190000") // 95 USD
	price, before := c.s.Prices.at("btc"), c.s.Pools.at("btc").Frozen
	price.High = n("6000000000000")
	c.s.Prices.put("btc", price)
	if lendingOf(c.s).RefreshRates(); before || !c.s.Pools.at("btc").Frozen {
		t.Errorf("frozen at 95 USD: %v, at 114 USD: %v", before, c.s.Pools.at("btc").Frozen)
	}
}
