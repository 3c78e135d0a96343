package ledger

import (
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// Prices of bitcoin for the borrower of dipped, who owes 37,000 USDT against 1 BTC.
const (
	btcSound     = "5000000000000" // health factor 1.08
	btcLow       = "4300000000000" // 0.93
	btcUnderDebt = "3600000000000" // the collateral is worth less than the debt
)

func (c *cluster) btcAt(price string) { c.prices(price, "250000000000", "100000000") }

// runFor lets time pass with prices and fee rates, so that it is no outage.
func (c *cluster) runFor(seconds uint64) {
	for end := c.s.Millis + seconds*1000; c.s.Millis < end; c.refreshFees() {
		c.later(min(end-c.s.Millis, 570_000))
	}
}

// wouldLiquidate is the answer that a liquidation gets, on a copy of the state.
func (c *cluster) wouldLiquidate(lender, borrower wallet) Code {
	_, code := c.preview(c.text(lender, c.liquidate(borrower, "max", "", "0")))
	return code
}

func (c *cluster) wantLiquidation(when string, want Code, lender, borrower wallet) {
	c.t.Helper()
	if code := c.wouldLiquidate(lender, borrower); code != want {
		c.t.Fatalf("%s: a liquidation is answered with %s, want %s", when, code, want)
	}
	for _, r := range c.s.AtRisk("", 10) {
		if want != Paused && r.Code != want {
			c.t.Fatalf("%s: liquidators are told %s, want %s", when, r.Code, want)
		}
	}
}

// haltedRepayment is a loan below health factor 1 whose repayment cannot be swept.
func haltedRepayment(t *testing.T) (c *cluster, lender, borrower wallet, repayment InflowFact) {
	t.Helper()
	needsRules3(t)
	c, lender, borrower = dipped(t, btcSound, soon)
	c.voted(stop("", FlagHalt))
	repayment = c.inflowTo(accountOf(c, borrower), "usdt.eth", PurposeRepay, "37100000000")
	c.all(KindInflow, repayment)
	c.btcAt(btcLow)
	return c, lender, borrower, repayment
}

func TestDelaysOfOneLoanEndAfterOneDay(t *testing.T) {
	c, lender, borrower, _ := haltedRepayment(t)
	c.runFor(12 * 3_600)
	c.btcAt(btcSound) // Healthy hours are not counted, and do not start the count again.
	c.runFor(6 * 3_600)
	c.btcAt(btcLow)
	c.runFor(11 * 3_600)
	c.wantLiquidation("after 23 hours of delay", Grace, lender, borrower)
	why, until := c.s.LiquidationDelay(accountOf(c, borrower))
	if left := until - c.s.Millis; why != DelayDeposit || left > core.HourMillis || left < core.HourMillis-300_000 {
		t.Fatalf("the borrower is told %q for %d ms more", why, left)
	}
	c.runFor(3_600)
	c.wantLiquidation("after 24 hours of delay", OK, lender, borrower)
}

func TestNewLoanHasItsOwnDelays(t *testing.T) {
	c, _, borrower, _ := haltedRepayment(t)
	c.runFor(3_600)
	c.btcAt(btcSound)
	c.liftHalt()
	c.repayAll(borrower)
	id := accountOf(c, borrower)
	if c.s.Delays.at(id).UsedMillis < core.HourMillis {
		t.Fatalf("the first loan's record is %+v", c.s.Delays.at(id))
	}
	c.accepts(borrower, c.payout(address.ActionBorrow, "btc", "1000000", payeeBTC(1), "10000"))
	if c.s.Delays.has(id) {
		t.Fatalf("the second loan begins with %+v", c.s.Delays.at(id))
	}
}

func (c *cluster) liftHalt() {
	c.t.Helper()
	p := lift("", FlagHalt)
	p.Halt = c.s.HaltCause("")
	c.voted(p)
}

// repayAll lets a repayment that waits be swept, and allows the borrower to borrow bitcoin.
func (c *cluster) repayAll(borrower wallet) {
	c.t.Helper()
	for range 4 {
		c.settle()
	}
	if c.s.Accounts.at(accountOf(c, borrower)).Indebted() {
		c.t.Fatal("the repayment was not credited")
	}
	p := c.s.Pools.at("btc")
	p.Param.SameAsset = true
	c.s.Pools.put("btc", p)
	c.refreshFees()
}

func TestDelayNeverPostponesWriteOff(t *testing.T) {
	c, lender, borrower, _ := haltedRepayment(t)
	c.s.Version = 3 // Later versions book no debt that the repayment covers.
	c.btcAt(btcUnderDebt)
	c.wantLiquidation("while the repayment would cure the loan", Grace, lender, borrower)
	c.btcAt("90000000000")
	c.wantLiquidation("when a write-off is due", OK, lender, borrower)
}

func TestFrozenTokensProtectNothing(t *testing.T) {
	c, lender, borrower, repayment := haltedRepayment(t)
	c.wantLiquidation("while the tokens are expected", Grace, lender, borrower)
	payoutsOf(c.s).SweepEstimated(repayment.Address+"/usdt.eth", true)
	c.wantLiquidation("after the token has refused to move them", OK, lender, borrower)
}

func TestGracePeriodAfterOutages(t *testing.T) {
	needsRules3(t)
	for name, outage := range map[string]func(*cluster){
		"no prices": func(c *cluster) {
			for range 12 {
				c.later(585_000)
				c.all(KindFee, []FeeReport{{Chain: Bitcoin, Rate: 2_000}, {Chain: Ethereum, Rate: gweiCore, Tip: gweiCore}})
			}
		},
		"no view of the chains": func(c *cluster) {
			for range 12 {
				c.later(585_000)
				c.refresh()
			}
		},
		"the cluster is down": func(c *cluster) { c.pass(6 * 3_600) },
		"pause":               func(c *cluster) { c.voted(stop("btc", FlagPaused)); c.voted(lift("btc", FlagPaused)) },
		"halt":                func(c *cluster) { c.voted(stop("", FlagHalt)); c.liftHalt() },
	} {
		t.Run(name, func(t *testing.T) {
			c, lender, borrower := dipped(t, btcSound, soon)
			outage(c)
			c.btcAt(btcLow)
			c.wantLiquidation("at once", Grace, lender, borrower)
			c.refreshFees()
			c.runFor(defaultOutageGraceSeconds - 300)
			c.wantLiquidation("near the end", Grace, lender, borrower)
			c.btcAt(btcUnderDebt)
			c.wantLiquidation("when lenders would pay for the wait", OK, lender, borrower)
			c.btcAt(btcLow)
			c.runFor(330)
			c.wantLiquidation("after the grace period", OK, lender, borrower)
		})
	}
}

func TestNoGracePeriodForTheAsking(t *testing.T) {
	needsRules3(t)
	for name, trick := range map[string]func(*cluster, AccountID){
		"one member's pause": func(c *cluster, _ AccountID) {
			c.some(1, KindPause, Pause{Seconds: 10})
			c.tick(30_000)
		},
		"dust of an asset that had an outage": func(c *cluster, id AccountID) {
			if why, code := lendingOf(c.s).Supply(id, "eth", n("20000000000000000")); why != "" || code != OK {
				c.t.Fatalf("the dust was not supplied: %s %s", why, code)
			}
			c.s.extendGrace("eth")
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, lender, borrower := dipped(t, btcSound, func(g *Genesis) {
				ether := g.Pools[0]
				ether.Asset = "eth"
				g.Pools = slices.Insert(g.Pools, 1, ether)
			})
			trick(c, accountOf(c, borrower))
			c.btcAt(btcLow)
			c.wantLiquidation("afterwards", OK, lender, borrower)
		})
	}
}

func TestRescuedCoinsGiveNoBorrowingPower(t *testing.T) {
	needsRules3(t)
	c, lender, borrower := dipped(t, btcSound, soon)
	id := accountOf(c, borrower)
	c.voted(stop("btc", FlagFrozen))
	c.deposit(id, "btc", PurposeSupply, "100000000")
	c.btcAt(btcLow)
	c.wantLiquidation("with the top-up", Healthy, lender, borrower)
	c.btcAt("6000000000000") // The first bitcoin carries 45,000 USDT, and both would carry 90,000.
	limited := c.s.MaxBorrow(id, "usdt.eth")
	if limited.IsZero() || n("8000000000").Less(limited) {
		t.Fatalf("the borrower may borrow %s more", limited)
	}
	// A withdrawal that is cancelled gives the same shares back.
	withdrawal := c.s.NextOutflow
	c.accepts(borrower, c.payout(address.ActionWithdraw, "btc", "100000000", payeeBTC(1), "10000"))
	c.accepts(borrower, address.Command{Action: address.ActionCancelOutflow, Outflow: withdrawal})
	if most := c.s.MaxBorrow(id, "usdt.eth"); most != limited {
		t.Fatalf("after a cancelled withdrawal the borrower may borrow %s, before it %s", most, limited)
	}
	// Nor does a liquidator get borrowing power from them.
	c.btcAt("2100000000000")
	c.accepts(lender, c.liquidate(borrower, "10000000000", "", "0"))
	if shares, limited := c.s.Ceilings.get("btc/" + accountOf(c, lender)); !limited || !shares.IsZero() {
		t.Fatalf("the liquidator's ceiling is %s shares, set: %v", shares, limited)
	}
	c.voted(lift("btc", FlagFrozen))
	c.tick(15_000)
	if c.s.Ceilings.len() > 0 {
		t.Fatal("the ceilings outlast the freeze")
	}
}

func TestPayoutThatHasNotLeftIsRefundedFirst(t *testing.T) {
	needsRules3(t)
	c, lender, borrower := lent(t, soon, func(g *Genesis) { g.Params.DeviationBps = 10_000 })
	c.some(1, KindPause, Pause{Seconds: 3_600})
	c.accepts(borrower, c.borrowUSDT("37000000000"))
	c.btcAt(btcLow)
	c.wantLiquidation("for a loan that was never paid", Healthy, lender, borrower)
}

func TestDebtAssetAtSupplyAddressRepays(t *testing.T) {
	for version, repays := range map[uint64]bool{2: false, 3: true} {
		c, _, borrower := dipped(t, btcSound, func(g *Genesis) { g.Version = version })
		id := accountOf(c, borrower)
		c.deposit(id, "usdt.eth", PurposeSupply, "37100000000")
		if owes, aside := c.s.Accounts.at(id).Indebted(), c.s.Suspense.has(id+"/usdt.eth"); owes == repays || aside == repays {
			t.Errorf("rules version %d: debt is left: %v, coins are set aside: %v", version, owes, aside)
		}
	}
}

func TestOutageGraceIsSetFromRules3On(t *testing.T) {
	for version, want := range map[uint64]Code{2: BadParam, 3: OK} {
		c := running(t, func(g *Genesis) { g.Version = version })
		if code := c.s.possible(setting1("", core.SettingOutageGrace, "600")); code != want {
			t.Errorf("rules version %d: %s, want %s", version, code, want)
		}
	}
}

func TestHaltDoesNotCancelTheGracePeriodOfAnOutage(t *testing.T) {
	needsRules3(t)
	c, lender, borrower := dipped(t, btcSound, soon)
	c.voted(stop("", FlagHalt))
	c.pass(6 * 3_600)
	c.btcAt(btcLow)
	c.wantLiquidation("when the cluster is back and still halted", Grace, lender, borrower)
	c.runFor(defaultOutageGraceSeconds + 30)
	c.wantLiquidation("after the grace period, while the halt goes on", OK, lender, borrower)
}

// etherPool lists a pool of ether with the parameters of bitcoin.
func etherPool(g *Genesis) {
	ether := g.Pools[0]
	ether.Asset = "eth"
	g.Pools = slices.Insert(g.Pools, 1, ether)
}

// runWithoutEther is runFor at btcLow, while nobody reports a price of ether.
func (c *cluster) runWithoutEther(seconds uint64) {
	for end := c.s.Millis + seconds*1000; c.s.Millis < end; {
		c.later(570_000)
		c.all(KindFee, []FeeReport{{Chain: Bitcoin, Rate: 2_000}, {Chain: Ethereum, Rate: gweiCore, Tip: gweiCore}})
		c.all(KindPrice, []PriceReport{
			{Asset: "btc", Round: c.s.Time() / 15, Price: n(btcLow), Observed: c.s.Millis},
			{Asset: "usdt.eth", Round: c.s.Time() / 15, Price: n("100000000"), Observed: c.s.Millis},
		})
	}
}

// frozenStaleEther is a loan that lacks 2,600 USD of weighted collateral. Its owner sends ether after
// the pool was frozen and has lost its price, which was 2,500 USD. Each ether weighs 2,000 USD.
func frozenStaleEther(t *testing.T, wei string) (c *cluster, lender, borrower wallet) {
	t.Helper()
	needsRules3(t)
	c, lender, borrower = dipped(t, btcLow, soon, etherPool)
	c.voted(stop("eth", FlagFrozen))
	c.runWithoutEther(1_000)
	if why, code := lendingOf(c.s).Supply(accountOf(c, borrower), "eth", n(wei)); why != string(Frozen) || code != OK {
		t.Fatalf("the ether was not set aside: %s %s", why, code)
	}
	c.runWithoutEther(1)
	return c, lender, borrower
}

func TestCoinsWithoutAPriceProtectForOneDayAtMost(t *testing.T) {
	c, lender, borrower := frozenStaleEther(t, "2000000000000000000")
	c.runWithoutEther(MaxDelayMillis / 1000)
	c.wantLiquidation("after a day", OK, lender, borrower)
	c.btcAt(btcLow)
	c.wantLiquidation("when ether has a price again", Healthy, lender, borrower)
}

func TestCoinsWithoutAPriceMustCureAtTheirLastPrice(t *testing.T) {
	c, lender, borrower := frozenStaleEther(t, "1000000000000000000")
	c.wantLiquidation("with too little ether", OK, lender, borrower)
}

func TestClaimThatHasNotLeftProtectsTheLoan(t *testing.T) {
	needsRules3(t)
	c, lender, borrower := dipped(t, btcSound, soon)
	c.voted(stop("btc", FlagFrozen))
	c.deposit(accountOf(c, borrower), "btc", PurposeSupply, "100000000")
	c.some(1, KindPause, Pause{Seconds: 3_600})
	c.accepts(borrower, c.payout(address.ActionClaim, "btc", "0", payeeBTC(1), "10000"))
	c.btcAt(btcLow)
	c.wantLiquidation("while the claim was queued", Healthy, lender, borrower)
}

// Supply in a pool with a deficit cannot be withdrawn, so of 10 BTC only the 0.09 that cure the loan are applied.
func TestRescueLeavesUnneededCoinsOutOfAnImpairedPool(t *testing.T) {
	needsRules3(t)
	c, _, borrower := dipped(t, btcSound, soon)
	id := accountOf(c, borrower)
	p, lost := c.s.Pools.at("btc"), n("10000000")
	p.Deficit, p.Cash = lost, must(fixed.Sub(p.Cash, lost))
	p.FeeLosses = must(fixed.Add(p.FeeLosses, lost))
	c.s.Pools.put("btc", p)
	lendingOf(c.s).RefreshRates()
	lendingOf(c.s).Supply(id, "btc", n("1000000000"))
	c.s.Millis += 15_000
	c.s.Prices.put("btc", Price{Low: n(btcLow), High: n(btcLow), Millis: c.s.Millis})
	lendingOf(c.s).Sync()
	(&execution{s: c.s}).noteDips()
	if h, _ := c.s.Health(id); !h.Healthy() {
		t.Fatal("the loan was not rescued")
	}
	free, _ := lendingOf(c.s).MayWithdraw(c.s.Accounts.at(id), c.s.Pools.at("btc"))
	if aside := c.s.Suspense.at(id + "/btc").Amount; aside.Less(n("900000000")) {
		t.Fatalf("%s are left to claim; of %s supplied, %s can ever be withdrawn during the deficit", aside, lendingOf(c.s).SuppliedIn(id, "btc"), free)
	}
}

// Ether is not attested while its address has an open sweep, and a halt keeps that sweep open.
func TestEtherProtectsALoanBehindAStoppedSweep(t *testing.T) {
	w := newProtectionWorld(1)
	failure := w.failureOf(func() {
		lender, borrower := w.lendAgainst("usdt.eth", "eth")
		before, _ := w.s.Health(borrower.id)
		to := w.s.AddressesOf(borrower.id, Ethereum, PurposeSupply)[0]
		w.transfer(to, "eth", w.worth("eth", 1_000))
		for i := 0; w.s.Senders.at(to.Address).Open == 0; i++ {
			w.reportBlocks()
			w.countEther()
			if w.pass(1_000); i == 30 {
				t.Fatal("no sweep began")
			}
		}
		w.carry(stop("", FlagHalt))
		w.transfer(to, "eth", w.worth("eth", 500_000))
		w.reportBlocks()
		w.countEther()
		was, _ := must(fixed.MulDivFloor(*before.HF, fixed.Bps, fixed.Wad)).Uint64()
		w.prices["eth"] = w.prices["eth"] / was * 9_300
		w.pass(15_000)
		w.pass(65_000)
		if code := w.ask(lender, address.Command{
			Action: address.ActionLiquidate, Borrower: must(core.HexBytes16(borrower.id)), Pool: "usdt.eth", Amount: w.s.Grammar().MaxAmount("usdt.eth"),
			CollateralPool: "eth", MaxFee: w.units("eth", fixed.Int{}),
		}); code == OK {
			t.Errorf("liquidated, with %d open sweeps at the address of the top-up", w.s.Senders.at(to.Address).Open)
		}
	})
	if failure.kind != "" {
		t.Fatal(failure.kind, failure.detail)
	}
}

func TestCancelledWithdrawalDoesNotLiftTheLimitOfACap(t *testing.T) {
	needsRules3(t)
	c, _, borrower := dipped(t, btcSound, func(g *Genesis) { g.Pools[0].SupplyCap = n("100000000") })
	id := accountOf(c, borrower)
	c.deposit(id, "btc", PurposeSupply, "100000000")
	c.btcAt(btcLow)
	c.btcAt("6000000000000")
	c.some(1, KindPause, Pause{Seconds: 600})
	withdrawal := c.s.NextOutflow
	c.accepts(borrower, c.payout(address.ActionWithdraw, "btc", "100000000", payeeBTC(1), "10000"))
	c.tick(30_000)
	c.accepts(borrower, address.Command{Action: address.ActionCancelOutflow, Outflow: withdrawal})
	if most := c.s.MaxBorrow(id, "usdt.eth"); most.IsZero() || n("8000000000").Less(most) {
		t.Fatalf("the borrower may borrow %s more", most)
	}
}
