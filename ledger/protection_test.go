package ledger_test

import (
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// Prices of bitcoin for the borrower of dipped, who owes 37,000 USDT against 1 BTC.
const (
	btcSound     = "5000000000000" // health factor 1.08
	btcLow       = "4300000000000" // 0.93
	btcUnderDebt = "3600000000000" // the collateral is worth less than the debt
)

func btcAt(c *Cluster, price string) { c.Prices(price, "250000000000", "100000000") }

// wouldLiquidate is the answer that a liquidation gets, on a copy of the state.
func wouldLiquidate(c *Cluster, lender, borrower Wallet) Code {
	_, code := c.Preview(c.Text(lender, liquidateCommand(c, borrower, "max", "", "0")))
	return code
}

func wantLiquidation(c *Cluster, when string, want Code, lender, borrower Wallet) {
	c.T.Helper()
	if code := wouldLiquidate(c, lender, borrower); code != want {
		c.T.Fatalf("%s: a liquidation is answered with %s, want %s", when, code, want)
	}
	for _, r := range c.State.AtRisk("", 10) {
		if want != Paused && r.Code != want {
			c.T.Fatalf("%s: liquidators are told %s, want %s", when, r.Code, want)
		}
	}
}

// haltedRepayment is a loan below health factor 1 whose repayment cannot be swept.
func haltedRepayment(t *testing.T) (c *Cluster, lender, borrower Wallet, repayment InflowFact) {
	t.Helper()
	NeedsRules3(t)
	c, lender, borrower = dipped(t, btcSound, Soon)
	c.Voted(StopProposal("", FlagHalt))
	repayment = c.InflowTo(AccountOf(c, borrower), "usdt.eth", PurposeRepay, "37100000000")
	c.All(KindInflow, repayment)
	btcAt(c, btcLow)
	return c, lender, borrower, repayment
}

func TestDelaysOfOneLoanEndAfterOneDay(t *testing.T) {
	c, lender, borrower, _ := haltedRepayment(t)
	c.RunFor(12 * 3_600)
	btcAt(c, btcSound) // Healthy hours are not counted, and do not start the count again.
	c.RunFor(6 * 3_600)
	btcAt(c, btcLow)
	c.RunFor(11 * 3_600)
	wantLiquidation(c, "after 23 hours of delay", Grace, lender, borrower)
	why, until := c.State.LiquidationDelay(AccountOf(c, borrower))
	if left := until - c.State.Millis; why != DelayDeposit || left > core.HourMillis || left < core.HourMillis-300_000 {
		t.Fatalf("the borrower is told %q for %d ms more", why, left)
	}
	c.RunFor(3_600)
	wantLiquidation(c, "after 24 hours of delay", OK, lender, borrower)
}

func TestNewLoanHasItsOwnDelays(t *testing.T) {
	c, _, borrower, _ := haltedRepayment(t)
	c.RunFor(3_600)
	btcAt(c, btcSound)
	liftHalt(c)
	repayAll(c, borrower)
	id := AccountOf(c, borrower)
	if At(&c.State.Delays, id).UsedMillis < core.HourMillis {
		t.Fatalf("the first loan's record is %+v", At(&c.State.Delays, id))
	}
	c.Accepts(borrower, c.Payout(address.ActionBorrow, "btc", "1000000", PayeeBTC(1), "10000"))
	if Has(&c.State.Delays, id) {
		t.Fatalf("the second loan begins with %+v", At(&c.State.Delays, id))
	}
}

func liftHalt(c *Cluster) {
	c.T.Helper()
	p := LiftProposal("", FlagHalt)
	p.Halt = c.State.HaltCause("")
	c.Voted(p)
}

// repayAll lets a repayment that waits be swept, and allows the borrower to borrow bitcoin.
func repayAll(c *Cluster, borrower Wallet) {
	c.T.Helper()
	for range 4 {
		c.Settle()
	}
	if At(&c.State.Accounts, AccountOf(c, borrower)).Indebted() {
		c.T.Fatal("the repayment was not credited")
	}
	p := At(&c.State.Pools, "btc")
	p.Param.SameAsset = true
	LendingOf(c.State).Pools.Put("btc", p)
	c.RefreshFees()
}

func TestDelayNeverPostponesWriteOff(t *testing.T) {
	c, lender, borrower, _ := haltedRepayment(t)
	c.State.Version = 3 // Later versions book no debt that the repayment covers.
	btcAt(c, btcUnderDebt)
	wantLiquidation(c, "while the repayment would cure the loan", Grace, lender, borrower)
	btcAt(c, "90000000000")
	wantLiquidation(c, "when a write-off is due", OK, lender, borrower)
}

func TestFrozenTokensProtectNothing(t *testing.T) {
	c, lender, borrower, repayment := haltedRepayment(t)
	wantLiquidation(c, "while the tokens are expected", Grace, lender, borrower)
	PayoutsOf(c.State).SweepEstimated(repayment.Address+"/usdt.eth", true)
	wantLiquidation(c, "after the token has refused to move them", OK, lender, borrower)
}

func TestGracePeriodAfterOutages(t *testing.T) {
	NeedsRules3(t)
	for name, outage := range map[string]func(*Cluster){
		"no prices": func(c *Cluster) {
			for range 12 {
				c.Later(585_000)
				c.All(KindFee, []FeeReport{{Chain: Bitcoin, Rate: 2_000}, {Chain: Ethereum, Rate: Gwei, Tip: Gwei}})
			}
		},
		"no view of the chains": func(c *Cluster) {
			for range 12 {
				c.Later(585_000)
				c.Refresh()
			}
		},
		"the cluster is down": func(c *Cluster) { c.Pass(6 * 3_600) },
		"pause":               func(c *Cluster) { c.Voted(StopProposal("btc", FlagPaused)); c.Voted(LiftProposal("btc", FlagPaused)) },
		"halt":                func(c *Cluster) { c.Voted(StopProposal("", FlagHalt)); liftHalt(c) },
	} {
		t.Run(name, func(t *testing.T) {
			c, lender, borrower := dipped(t, btcSound, Soon)
			outage(c)
			btcAt(c, btcLow)
			wantLiquidation(c, "at once", Grace, lender, borrower)
			c.RefreshFees()
			c.RunFor(DefaultOutageGraceSeconds - 300)
			wantLiquidation(c, "near the end", Grace, lender, borrower)
			btcAt(c, btcUnderDebt)
			wantLiquidation(c, "when lenders would pay for the wait", OK, lender, borrower)
			btcAt(c, btcLow)
			c.RunFor(330)
			wantLiquidation(c, "after the grace period", OK, lender, borrower)
		})
	}
}

func TestNoGracePeriodForTheAsking(t *testing.T) {
	NeedsRules3(t)
	for name, trick := range map[string]func(*Cluster, AccountID){
		"one member's pause": func(c *Cluster, _ AccountID) {
			c.Some(1, KindPause, Pause{Seconds: 10})
			c.Tick(30_000)
		},
		"dust of an asset that had an outage": func(c *Cluster, id AccountID) {
			if why, code := LendingOf(c.State).Supply(id, "eth", Num("20000000000000000")); why != "" || code != OK {
				c.T.Fatalf("the dust was not supplied: %s %s", why, code)
			}
			c.State.ExtendGrace("eth")
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, lender, borrower := dipped(t, btcSound, func(g *Genesis) {
				ether := g.Pools[0]
				ether.Asset = "eth"
				g.Pools = slices.Insert(g.Pools, 1, ether)
			})
			trick(c, AccountOf(c, borrower))
			btcAt(c, btcLow)
			wantLiquidation(c, "afterwards", OK, lender, borrower)
		})
	}
}

func TestRescuedCoinsGiveNoBorrowingPower(t *testing.T) {
	NeedsRules3(t)
	c, lender, borrower := dipped(t, btcSound, Soon)
	id := AccountOf(c, borrower)
	c.Voted(StopProposal("btc", FlagFrozen))
	c.Deposit(id, "btc", PurposeSupply, "100000000")
	btcAt(c, btcLow)
	wantLiquidation(c, "with the top-up", Healthy, lender, borrower)
	btcAt(c, "6000000000000") // The first bitcoin carries 45,000 USDT, and both would carry 90,000.
	limited := c.State.MaxBorrow(id, "usdt.eth")
	if limited.IsZero() || Num("8000000000").Less(limited) {
		t.Fatalf("the borrower may borrow %s more", limited)
	}
	// A withdrawal that is cancelled gives the same shares back.
	withdrawal := c.State.NextOutflow
	c.Accepts(borrower, c.Payout(address.ActionWithdraw, "btc", "100000000", PayeeBTC(1), "10000"))
	c.Accepts(borrower, address.Command{Action: address.ActionCancelOutflow, Outflow: withdrawal})
	if most := c.State.MaxBorrow(id, "usdt.eth"); most != limited {
		t.Fatalf("after a cancelled withdrawal the borrower may borrow %s, before it %s", most, limited)
	}
	// Nor does a liquidator get borrowing power from them.
	btcAt(c, "2100000000000")
	c.Accepts(lender, liquidateCommand(c, borrower, "10000000000", "", "0"))
	if shares, limited := c.State.Ceilings.Get("btc/" + AccountOf(c, lender)); !limited || !shares.IsZero() {
		t.Fatalf("the liquidator's ceiling is %s shares, set: %v", shares, limited)
	}
	c.Voted(LiftProposal("btc", FlagFrozen))
	c.Tick(15_000)
	if c.State.Ceilings.Len() > 0 {
		t.Fatal("the ceilings outlast the freeze")
	}
}

func TestPayoutThatHasNotLeftIsRefundedFirst(t *testing.T) {
	NeedsRules3(t)
	c, lender, borrower := Lent(t, Soon, func(g *Genesis) { g.Params.DeviationBps = 10_000 })
	c.Some(1, KindPause, Pause{Seconds: 3_600})
	c.Accepts(borrower, c.BorrowUSDT("37000000000"))
	btcAt(c, btcLow)
	wantLiquidation(c, "for a loan that was never paid", Healthy, lender, borrower)
}

func TestDebtAssetAtSupplyAddressRepays(t *testing.T) {
	for version, repays := range map[uint64]bool{2: false, 3: true} {
		c, _, borrower := dipped(t, btcSound, func(g *Genesis) { g.Version = version })
		id := AccountOf(c, borrower)
		c.Deposit(id, "usdt.eth", PurposeSupply, "37100000000")
		if owes, aside := At(&c.State.Accounts, id).Indebted(), Has(&c.State.Suspense, id+"/usdt.eth"); owes == repays || aside == repays {
			t.Errorf("rules version %d: debt is left: %v, coins are set aside: %v", version, owes, aside)
		}
	}
}

func TestOutageGraceIsSetFromRules3On(t *testing.T) {
	for version, want := range map[uint64]Code{2: BadParam, 3: OK} {
		c := Running(t, func(g *Genesis) { g.Version = version })
		if code := CheckProposal(c.State, SetProposal("", core.SettingOutageGrace, "600")); code != want {
			t.Errorf("rules version %d: %s, want %s", version, code, want)
		}
	}
}

func TestHaltDoesNotCancelTheGracePeriodOfAnOutage(t *testing.T) {
	NeedsRules3(t)
	c, lender, borrower := dipped(t, btcSound, Soon)
	c.Voted(StopProposal("", FlagHalt))
	c.Pass(6 * 3_600)
	btcAt(c, btcLow)
	wantLiquidation(c, "when the cluster is back and still halted", Grace, lender, borrower)
	c.RunFor(DefaultOutageGraceSeconds + 30)
	wantLiquidation(c, "after the grace period, while the halt goes on", OK, lender, borrower)
}

// etherPool lists a pool of ether with the parameters of bitcoin.
func etherPool(g *Genesis) {
	ether := g.Pools[0]
	ether.Asset = "eth"
	g.Pools = slices.Insert(g.Pools, 1, ether)
}

// runWithoutEther is RunFor at btcLow, while nobody reports a price of ether.
func runWithoutEther(c *Cluster, seconds uint64) {
	for end := c.State.Millis + seconds*1000; c.State.Millis < end; {
		c.Later(570_000)
		c.All(KindFee, []FeeReport{{Chain: Bitcoin, Rate: 2_000}, {Chain: Ethereum, Rate: Gwei, Tip: Gwei}})
		c.All(KindPrice, []PriceReport{
			{Asset: "btc", Round: c.State.Time() / 15, Price: Num(btcLow), Observed: c.State.Millis},
			{Asset: "usdt.eth", Round: c.State.Time() / 15, Price: Num("100000000"), Observed: c.State.Millis},
		})
	}
}

// frozenStaleEther is a loan that lacks 2,600 USD of weighted collateral. Its owner sends ether after
// the pool was frozen and has lost its price, which was 2,500 USD. Each ether weighs 2,000 USD.
func frozenStaleEther(t *testing.T, wei string) (c *Cluster, lender, borrower Wallet) {
	t.Helper()
	NeedsRules3(t)
	c, lender, borrower = dipped(t, btcLow, Soon, etherPool)
	c.Voted(StopProposal("eth", FlagFrozen))
	runWithoutEther(c, 1_000)
	if why, code := LendingOf(c.State).Supply(AccountOf(c, borrower), "eth", Num(wei)); why != string(Frozen) || code != OK {
		t.Fatalf("the ether was not set aside: %s %s", why, code)
	}
	runWithoutEther(c, 1)
	return c, lender, borrower
}

func TestCoinsWithoutAPriceProtectForOneDayAtMost(t *testing.T) {
	c, lender, borrower := frozenStaleEther(t, "2000000000000000000")
	runWithoutEther(c, MaxDelayMillis/1000)
	wantLiquidation(c, "after a day", OK, lender, borrower)
	btcAt(c, btcLow)
	wantLiquidation(c, "when ether has a price again", Healthy, lender, borrower)
}

func TestCoinsWithoutAPriceMustCureAtTheirLastPrice(t *testing.T) {
	c, lender, borrower := frozenStaleEther(t, "1000000000000000000")
	wantLiquidation(c, "with too little ether", OK, lender, borrower)
}

func TestClaimThatHasNotLeftProtectsTheLoan(t *testing.T) {
	NeedsRules3(t)
	c, lender, borrower := dipped(t, btcSound, Soon)
	c.Voted(StopProposal("btc", FlagFrozen))
	c.Deposit(AccountOf(c, borrower), "btc", PurposeSupply, "100000000")
	c.Some(1, KindPause, Pause{Seconds: 3_600})
	c.Accepts(borrower, c.Payout(address.ActionClaim, "btc", "0", PayeeBTC(1), "10000"))
	btcAt(c, btcLow)
	wantLiquidation(c, "while the claim was queued", Healthy, lender, borrower)
}

// Supply in a pool with a deficit cannot be withdrawn, so of 10 BTC only the 0.09 that cure the loan are applied.
func TestRescueLeavesUnneededCoinsOutOfAnImpairedPool(t *testing.T) {
	NeedsRules3(t)
	c, _, borrower := dipped(t, btcSound, Soon)
	id := AccountOf(c, borrower)
	p, lost := At(&c.State.Pools, "btc"), Num("10000000")
	p.Deficit, p.Cash = lost, Must(fixed.Sub(p.Cash, lost))
	p.FeeLosses = Must(fixed.Add(p.FeeLosses, lost))
	LendingOf(c.State).Pools.Put("btc", p)
	LendingOf(c.State).RefreshRates()
	LendingOf(c.State).Supply(id, "btc", Num("1000000000"))
	c.State.Millis += 15_000
	LendingOf(c.State).Prices.Put("btc", Price{Low: Num(btcLow), High: Num(btcLow), Millis: c.State.Millis})
	LendingOf(c.State).Sync()
	NewExecution(c.State).NoteDips()
	if h, _ := c.State.Health(id); !h.Healthy() {
		t.Fatal("the loan was not rescued")
	}
	free, _ := LendingOf(c.State).MayWithdraw(At(&c.State.Accounts, id), At(&c.State.Pools, "btc"))
	if aside := At(&c.State.Suspense, id+"/btc").Amount; aside.Less(Num("900000000")) {
		t.Fatalf("%s are left to claim; of %s supplied, %s can ever be withdrawn during the deficit", aside, LendingOf(c.State).SuppliedIn(id, "btc"), free)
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
		for i := 0; CustodyOf(w.s).Senders.At(to.Address).Open == 0; i++ {
			w.reportBlocks()
			w.countEther()
			if w.pass(1_000); i == 30 {
				t.Fatal("no sweep began")
			}
		}
		w.carry(StopProposal("", FlagHalt))
		w.transfer(to, "eth", w.worth("eth", 500_000))
		w.reportBlocks()
		w.countEther()
		was, _ := Must(fixed.MulDivFloor(*before.HF, fixed.Bps, fixed.Wad)).Uint64()
		w.prices["eth"] = w.prices["eth"] / was * 9_300
		w.pass(15_000)
		w.pass(65_000)
		if code := w.ask(lender, address.Command{
			Action: address.ActionLiquidate, Borrower: Must(core.HexBytes16(borrower.id)), Pool: "usdt.eth", Amount: w.s.Grammar().MaxAmount("usdt.eth"),
			CollateralPool: "eth", MaxFee: w.units("eth", fixed.Int{}),
		}); code == OK {
			t.Errorf("liquidated, with %d open sweeps at the address of the top-up", CustodyOf(w.s).Senders.At(to.Address).Open)
		}
	})
	if failure.kind != "" {
		t.Fatal(failure.kind, failure.detail)
	}
}

func TestCancelledWithdrawalDoesNotLiftTheLimitOfACap(t *testing.T) {
	NeedsRules3(t)
	c, _, borrower := dipped(t, btcSound, func(g *Genesis) { g.Pools[0].SupplyCap = Num("100000000") })
	id := AccountOf(c, borrower)
	c.Deposit(id, "btc", PurposeSupply, "100000000")
	btcAt(c, btcLow)
	btcAt(c, "6000000000000")
	c.Some(1, KindPause, Pause{Seconds: 600})
	withdrawal := c.State.NextOutflow
	c.Accepts(borrower, c.Payout(address.ActionWithdraw, "btc", "100000000", PayeeBTC(1), "10000"))
	c.Tick(30_000)
	c.Accepts(borrower, address.Command{Action: address.ActionCancelOutflow, Outflow: withdrawal})
	if most := c.State.MaxBorrow(id, "usdt.eth"); most.IsZero() || Num("8000000000").Less(most) {
		t.Fatalf("the borrower may borrow %s more", most)
	}
}

func (l failingLoan) openEtherSweep() {
	to := l.s.AddressesOf(l.borrower.id, Ethereum, PurposeSupply)[0]
	l.transfer(to, "eth", l.worth("eth", 100))
	for i := 0; CustodyOf(l.s).Senders.At(to.Address).Open == 0 && i < 30; i++ {
		l.reportBlocks()
		l.countEther()
		l.pass(1_000)
	}
}

func (l failingLoan) liquidation() Code {
	return l.ask(l.lender, address.Command{
		Action: address.ActionLiquidate, Borrower: Must(core.HexBytes16(l.borrower.id)), Pool: l.debt, Amount: l.s.Grammar().MaxAmount(l.debt),
		CollateralPool: l.collateral, MaxFee: l.units(l.collateral, Num("0")),
	})
}

// The ether was sent during a member's pause, and cannot be counted until the earlier sweep is final.
func TestEtherProtectsALoanUntilTheHeldUpSweepIsFinal(t *testing.T) {
	playFailingLoan(t, "usdt.eth", "eth", func(l failingLoan) {
		l.openEtherSweep()
		l.say(l.member(), KindPause, Pause{Seconds: 600})
		l.send("eth", 500_000)
		l.fallTo(58)
		if l.s.Has(EtherDuringSweeps) {
			l.reportBlocks()
			if l.countEther(); l.liquidation() != Healthy {
				l.fail("the ether does not cure the loan", "during a pause")
			}
			return
		}
		if code := l.liquidation(); code != Grace {
			l.fail("the pause does not protect", "%s", code)
		}
		l.pass(300_000)
		l.pass(240_000)
		if code := l.liquidation(); code == OK {
			l.fail("liquidated when the pause ends", "%d sweeps are open", l.s.Live.Len()+l.s.Queue.Len())
		}
		for range 4 {
			l.pass(15_000)
			l.estimate()
			for _, b := range l.payments() {
				l.confirm(b, true)
			}
			if code := l.liquidation(); code != Grace {
				l.fail("liquidated before the ether is counted", "%s", code)
			}
		}
		l.settle()
		if code := l.liquidation(); code != Healthy {
			l.fail("the ether does not cure the loan", "%s", code)
		}
	})
}
