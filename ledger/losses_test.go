package ledger

import (
	"fmt"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// In these tests, the usual loan is 37,000 USDT against 1 BTC. At the crashed price of 30,000 USD, a
// liquidator repays 28,571 USDT for all of the collateral, and 8,429 USDT are left.
const (
	btcCrashed = "3000000000000"
	usualLoss  = 8_429
)

func wholeUSDT(units fixed.Int) int {
	v, _ := units.Uint64()
	return int((v + 500_000) / 1_000_000)
}

func (c *cluster) usdtOf(w wallet) int {
	return wholeUSDT(lendingOf(c.s).SuppliedIn(accountOf(c, w), "usdt.eth"))
}

func (c *cluster) usdtOwed(w wallet) int {
	return wholeUSDT(lendingOf(c.s).OwedIn(accountOf(c, w), "usdt.eth"))
}

// bookedUSDT is all that the pool has lost.
func (c *cluster) bookedUSDT() int { return wholeUSDT(c.s.Pools.at("usdt.eth").Treasury.Losses) }

func (c *cluster) lenderOf(i int, usdt uint64) wallet {
	w := ethWallet(i)
	c.deposit(c.open(w), "usdt.eth", PurposeSupply, decimal(usdt*1_000_000))
	return w
}

func (c *cluster) seizing(borrower wallet, pool string) address.Command {
	cmd := c.liquidate(borrower, "max", "", "0")
	cmd.CollateralPool, cmd.MaxFee = pool, c.s.Grammar().Amount(pool, "0")
	return cmd
}

// wantAbout allows for the fees of deposits and for a few minutes of interest.
func wantAbout(t *testing.T, what string, got, want int) {
	t.Helper()
	if got < want-5 || got > want+5 {
		t.Errorf("%s: %d, want about %d", what, got, want)
	}
}

func TestLendersOfTheMomentBearBadDebt(t *testing.T) {
	c, stayer, borrower := dipped(t, btcSound, underRules(NewestRules))
	runner, liquidator := c.lenderOf(8, 100_000), c.lenderOf(9, 28_575)
	c.btcAt(btcCrashed)
	c.accepts(liquidator, c.liquidate(borrower, "max", "", "0"))
	c.explainedLiquidation()
	if p := c.s.Pools.at("usdt.eth"); !p.Deficit.IsZero() || p.Frozen || c.s.Recoveries.len() > 0 {
		t.Fatalf("deficit %s, frozen: %v, %d recoveries", p.Deficit, p.Frozen, c.s.Recoveries.len())
	}
	wantAbout(t, "the runner's supply", c.usdtOf(runner), 100_000-usualLoss/2)
	c.accepts(runner, c.payout(address.ActionWithdraw, "usdt.eth", c.s.MaxWithdraw(accountOf(c, runner), "usdt.eth").String(), payeeETH, "10000000"))
	c.settle()
	wantAbout(t, "what the runner has left", c.usdtOf(runner), 0)
	wantAbout(t, "the other lender's supply", c.usdtOf(stayer), 100_000-usualLoss/2)

	// The booking is final, so the borrower keeps a later deposit.
	c.deposit(accountOf(c, borrower), "usdt.eth", PurposeSupply, "5000000000")
	wantAbout(t, "the borrower's later deposit", c.usdtOf(borrower), 5_000)
	c.restart()
}

func TestLaterDepositLiquidatesAndLeavesAtPar(t *testing.T) {
	c, lender, borrower := dipped(t, btcSound, underRules(NewestRules))
	second := btcWallet(9)
	c.deposit(c.open(second), "btc", PurposeSupply, "100000000")
	c.refresh()
	c.accepts(second, c.borrowUSDT("26000000000"))
	c.settle()
	c.btcAt(btcCrashed)
	c.accepts(lender, c.liquidate(borrower, "max", "", "0"))
	newcomer := c.lenderOf(8, 50_000)
	c.btcAt(btcCrashed)
	c.accepts(newcomer, c.liquidate(second, "10000000000", "", "0"))
	wantAbout(t, "what the newcomer may withdraw", wholeUSDT(c.s.MaxWithdraw(accountOf(c, newcomer), "usdt.eth")), 40_000)
}

func TestOrderOfThoseWhoPayForBadDebt(t *testing.T) {
	for name, tc := range map[string]struct{ insurer, bond, insurerPays, bondPays, lendersPay int }{
		"an insurer without any bond": {insurer: 10_000, insurerPays: usualLoss},
		"an insurer before a bond":    {insurer: 5_000, bond: 5_000, insurerPays: 5_000, bondPays: usualLoss - 5_000},
		"both before the lenders":     {insurer: 2_000, bond: 2_000, insurerPays: 2_000, bondPays: 2_000, lendersPay: usualLoss - 4_000},
	} {
		t.Run(name, func(t *testing.T) {
			c, lender, borrower := dipped(t, btcSound, underRules(NewestRules))
			insurer := c.lenderOf(8, uint64(tc.insurer))
			c.s.Params.Insurance = []AccountID{accountOf(c, insurer)}
			if tc.bond > 0 {
				c.accepts(c.lenderOf(9, uint64(tc.bond+2)), c.lock(0, "usdt.eth", fmt.Sprint(tc.bond*1_000_000)))
			}
			c.btcAt(btcCrashed)
			c.accepts(lender, c.liquidate(borrower, "max", "", "0"))
			bond := lendingOf(c.s).SuppliedIn(c.s.BondID(c.s.Epoch().Members[0].ID, "usdt.eth"), "usdt.eth")
			wantAbout(t, "the insurer", c.usdtOf(insurer), tc.insurer-tc.insurerPays)
			wantAbout(t, "the bond", wholeUSDT(bond), tc.bond-tc.bondPays)
			wantAbout(t, "the lender", c.usdtOf(lender), 100_000-28_571-tc.lendersPay)
		})
	}
}

// A liquidation accepts prices that are 15 minutes old, and the members attest those prices.
func TestBondsTakeOverBadDebtAtOldPrices(t *testing.T) {
	c, lender, borrower := dipped(t, btcSound, underRules(NewestRules))
	operator := btcWallet(8)
	c.deposit(c.open(operator), "btc", PurposeSupply, "100000000")
	c.accepts(operator, c.lock(0, "btc", "100000000"))
	c.btcAt(btcCrashed)
	for range 10 {
		c.tick(15_000)
	}
	c.accepts(lender, c.liquidate(borrower, "max", "", "0"))
	wantAbout(t, "the lender", c.usdtOf(lender), 100_000-28_571)
}

func TestBriefLowForgivesNoDebt(t *testing.T) {
	c, lender, borrower := dipped(t, "90000000000", underRules(NewestRules)) // The collateral is worth 900 USD.
	if code := c.ask(lender, c.seizing(borrower, "usdt.eth")); code != NoCollateral {
		t.Errorf("a request for a write-off: %s", code)
	}
	c.btcAt("90000000000")
	c.btcAt(btcSound)
	wantAbout(t, "the debt", c.usdtOwed(borrower), 37_000)
}

func TestAllSupplyIsSeizedBeforeTheBooking(t *testing.T) {
	for name, tc := range map[string]struct {
		wei       string
		threshold uint64
		loss      int
	}{
		"a threshold of 0": {wei: "2000000000000000000", loss: usualLoss - 4_762},
		"one wei":          {wei: "1", threshold: 8_000, loss: usualLoss},
	} {
		t.Run(name, func(t *testing.T) {
			c, lender, borrower := dipped(t, btcSound, underRules(NewestRules), etherPool, func(g *Genesis) { g.Pools[1].LTV, g.Pools[1].LT = 0, tc.threshold })
			c.mintSupply(accountOf(c, borrower), "eth", n(tc.wei))
			c.btcAt(btcCrashed)
			c.accepts(lender, c.seizing(borrower, "btc"))
			wantAbout(t, "the loss while supply remains", c.bookedUSDT(), 0)
			c.accepts(lender, c.seizing(borrower, "eth"))
			c.explainedLiquidation()
			wantAbout(t, "the loss", c.bookedUSDT(), tc.loss)
		})
	}
}

func TestSupplyThatCannotBeSeizedDefersTheBookingUnlessItIsDust(t *testing.T) {
	for name, tc := range map[string]struct {
		wei    string
		paused bool
		loss   int
	}{
		"25 USD with a stale price":  {wei: "10000000000000000", loss: usualLoss - 25},
		"250 USD with a stale price": {wei: "100000000000000000"},
		"25 USD in a paused pool":    {wei: "10000000000000000", paused: true},
	} {
		c, lender, borrower := dipped(t, btcSound, underRules(NewestRules), etherPool)
		c.mintSupply(accountOf(c, borrower), "eth", n(tc.wei))
		c.btcAt(btcCrashed)
		price, p := c.s.Prices.at("eth"), c.s.Pools.at("eth")
		price.Millis, p.Paused = price.Millis-1_000_000, tc.paused
		c.s.Prices.put("eth", price)
		c.s.Pools.put("eth", p)
		c.accepts(lender, c.seizing(borrower, "btc"))
		c.explainedLiquidation()
		wantAbout(t, name, c.bookedUSDT(), tc.loss)
	}
}

// mintSupply credits an amount of any size without a chain.
func (c *cluster) mintSupply(id AccountID, pool string, amount fixed.Int) {
	p := c.s.Pools.at(pool)
	p.Credited = must(fixed.Add(p.Credited, amount))
	c.s.Pools.put(pool, p)
	if _, code := lendingOf(c.s).Mint(id, pool, amount); code != OK {
		c.t.Fatal(code)
	}
}

func TestSuspendedBalanceIsAppliedBeforeTheBooking(t *testing.T) {
	c, lender, borrower := dipped(t, btcSound, underRules(NewestRules), func(g *Genesis) { g.Pools[0].SupplyCap = n("100000000") })
	c.deposit(accountOf(c, borrower), "btc", PurposeSupply, "10500000")
	c.btcAt(btcCrashed)
	c.accepts(lender, c.liquidate(borrower, "max", "", "0"))
	c.explainedLiquidation()
	wantAbout(t, "the loss while the deposit can be seized", c.bookedUSDT(), 0)
	c.accepts(lender, c.liquidate(borrower, "max", "", "0"))
	wantAbout(t, "the loss", c.bookedUSDT(), usualLoss-3_000)
}

func TestRepaymentInTransitPostponesItsOwnValue(t *testing.T) {
	for usdt, loss := range map[uint64]int{100: usualLoss - 100, 3_000: usualLoss - 3_000, 10_000: 0} {
		c, lender, borrower := dipped(t, btcSound, underRules(NewestRules))
		c.all(KindInflow, c.inflowTo(accountOf(c, borrower), "usdt.eth", PurposeRepay, decimal(usdt*1_000_000)))
		c.btcAt(btcCrashed)
		c.accepts(lender, c.liquidate(borrower, "max", "", "0"))
		c.explainedLiquidation()
		wantAbout(t, "the loss with the last seizure", c.bookedUSDT(), loss)
		c.restart()
		c.rounds(4)
		c.btcAt(btcCrashed)
		wantAbout(t, "the loss in the end", c.bookedUSDT(), loss)
		if c.s.Accounts.at(accountOf(c, borrower)).Indebted() || c.s.Recoveries.len() > 0 {
			t.Errorf("%d USDT: the borrower owes %d, with %d records", usdt, c.usdtOwed(borrower), c.s.Recoveries.len())
		}
	}
}

// withdrawing is the usual loan after its liquidation, while a withdrawal of further collateral is being canceled.
func withdrawing(t *testing.T, sats string) (c *cluster, lender, borrower wallet, b Batch) {
	c, lender, borrower = dipped(t, btcSound, underRules(NewestRules))
	c.deposit(accountOf(c, borrower), "btc", PurposeSupply, sats)
	c.refresh()
	c.withdrawBTC(borrower, sats)
	c.tick(1_000)
	b = c.payment()
	c.btcAt(btcCrashed)
	c.live(360_000)
	c.accepts(lender, c.liquidate(borrower, "max", "", "0"))
	return c, lender, borrower, b
}

func (c *cluster) confirmCancellation(b Batch) {
	c.t.Helper()
	b, newest := c.newest(b)
	if !newest.Cancels() {
		c.t.Fatal("the payout is not being canceled")
	}
	spent, final := c.spentFact(b), c.finalFact(b, OutcomeSelf)
	c.all(KindSpent, spent)
	c.mine(b.Chain, 12)
	c.all(KindFinal, final)
}

func TestCanceledWithdrawalPaysTheDebtThatItCovers(t *testing.T) {
	c, lender, borrower, b := withdrawing(t, "110000000")
	c.btcAt("1000000000") // A brief low books nothing of the covered debt.
	c.btcAt(btcCrashed)
	c.confirmCancellation(b)
	c.rounds(2)
	if state := c.state(b.Outflows[0]); state != Refunded || c.bookedUSDT() > 0 {
		t.Errorf("the withdrawal is %s, and %d USDT are lost", state, c.bookedUSDT())
	}
	wantAbout(t, "the debt", c.usdtOwed(borrower), usualLoss)
	wantAbout(t, "the lender", c.usdtOf(lender), 100_000-28_571)
}

func TestWithdrawalThatIsPaidAfterAllIsBookedThen(t *testing.T) {
	c, _, _, b := withdrawing(t, "110000000")
	spent, final := c.spentFact(b), c.finalFact(b, OutcomePaid)
	spent.Body, final.Body = 0, 0
	c.all(KindSpent, spent)
	c.mine(Bitcoin, 12)
	c.all(KindFinal, final)
	c.btcAt(btcCrashed)
	wantAbout(t, "the loss", c.bookedUSDT(), usualLoss)
}

// 0.1 BTC in transit cover 3,000 USDT, and the rest is booked. Then the price recovers.
func TestWhatRemainsOfFundsInTransitJoinsTheReserve(t *testing.T) {
	const sats, own = 10_000_000, 7_000_000
	repay := func(c *cluster, _, borrower wallet) { c.repayOnEthereum(borrower, "3010000000") }
	for name, tc := range map[string]struct {
		price         string
		before, after func(c *cluster, lender, borrower wallet) // the cancellation is final
		recovered     uint64
	}{
		"a liquidator takes a part": {price: "3500000000000", recovered: sats - 9_000_000, after: func(c *cluster, lender, borrower wallet) {
			c.btcAt("3500000000000")
			c.accepts(lender, c.liquidate(borrower, "max", "", "0"))
		}},
		"the borrower repays afterwards": {price: btcSound, after: repay, recovered: sats},
		"the borrower repays first":      {price: btcSound, before: repay, recovered: sats},
		"more remains than was lost":     {price: "10000000000000", after: repay, recovered: 5_429_000},
	} {
		t.Run(name, func(t *testing.T) {
			c, lender, borrower, b := withdrawing(t, decimal(sats))
			id := accountOf(c, borrower)
			wantAbout(t, "the loss", c.bookedUSDT(), usualLoss-3_000)
			lenderHad := c.usdtOf(lender)
			for range 5 { // until a jump is confirmed
				c.btcAt(tc.price)
			}
			if tc.before != nil {
				tc.before(c, lender, borrower)
			}
			c.confirmCancellation(b)
			if tc.after != nil {
				if code := c.ask(borrower, c.payout(address.ActionWithdraw, "btc", "100000", payeeBTC(1), "20000")); code != HasDebt {
					t.Errorf("a withdrawal of recoverable funds: %s", code)
				}
				c.restart()
				tc.after(c, lender, borrower)
			}
			c.deposit(id, "btc", PurposeSupply, decimal(own))
			c.btcAt(tc.price)
			p := c.s.Pools.at("btc")
			reserve, _ := lessOrZero(p.TreasuryBalance(), c.s.Treasury("btc").Payable).Uint64()
			if reserve+2_000 < tc.recovered || reserve > tc.recovered+2_000 || c.usdtOf(lender) > lenderHad {
				t.Errorf("%d sat cannot be paid out, want about %d; the lender went from %d to %d USDT", reserve, tc.recovered, lenderHad, c.usdtOf(lender))
			}
			if has := c.holdsBTC(id); has.Less(fixed.New(own)) || c.s.Recoveries.len() > 0 {
				t.Errorf("the borrower keeps %s sat of a later deposit of %d, with %d records", has, own, c.s.Recoveries.len())
			}
		})
	}
}

// repayOnEthereum has a repayment swept and credited, and leaves Bitcoin's payouts where they are.
func (c *cluster) repayOnEthereum(borrower wallet, units string) {
	c.all(KindInflow, c.inflowTo(accountOf(c, borrower), "usdt.eth", PurposeRepay, units))
	for range 4 {
		c.tick(1_000)
		for _, b := range c.payments() {
			if b.Chain == Ethereum {
				c.pay(b)
			}
		}
	}
}

func TestLaterDepositIsNeverRecovered(t *testing.T) {
	c, _, borrower, b := withdrawing(t, "10000000")
	id := accountOf(c, borrower)
	c.deposit(id, "btc", PurposeSupply, "70000000")
	c.btcAt(btcCrashed)
	c.confirmCancellation(b)
	c.deposit(id, "usdt.eth", PurposeRepay, "3010000000")
	if has := c.holdsBTC(id); !near(has, n("70000000")) {
		t.Errorf("the borrower keeps %s sat", has)
	}
}

// A deposit of 0.5 BTC is withdrawn, and then leaves the chain for longer than 72 blocks.
func TestReversedDepositIsAwaitedBookedAndRecovered(t *testing.T) {
	c, _, other := lent(t, underRules(NewestRules))
	w := btcWallet(9)
	id := c.open(w)
	f := c.inflowTo(id, "btc", PurposeSupply, "50000000")
	c.all(KindInflow, f)
	c.withdrawBTC(w, "50000000")
	c.tick(1_000)
	c.undo(f)
	c.pay(c.payment())
	c.live(600_000)
	if lost := c.s.Pools.at("btc").Treasury.Losses; !lost.IsZero() {
		t.Fatalf("%s sat are booked while the deposit is expected back", lost)
	}
	c.mine(Bitcoin, core.ReversalWindow)
	c.btcAt(btcSound)
	left := c.holdsBTC(accountOf(c, other))
	if c.s.Accounts.at(id).Indebted() || n("50010000").Less(left) {
		t.Fatalf("the debt is not booked, and the lender has %s sat", left)
	}
	c.restart()
	f.Height, f.Block = c.s.Tips.at(Bitcoin).Height, "block-3"
	c.all(KindInflow, f)
	if p := c.s.Pools.at("btc"); !near(c.holdsBTC(id), fixed.Int{}) || !near(p.TreasuryBalance(), n("50000000")) || c.holdsBTC(accountOf(c, other)) != left {
		t.Errorf("its owner has %s sat, and the treasury %s", c.holdsBTC(id), p.TreasuryBalance())
	}
}

// The only lender of a pool loses everything, twice.
func TestPoolWorksAfterATotalLoss(t *testing.T) {
	c := running(t, underRules(NewestRules), func(g *Genesis) { g.Params.DeviationBps = 10_000 })
	for i := range 2 {
		lender, borrower := c.lenderOf(10+i, 37_010), btcWallet(20+i)
		wantAbout(t, "a new lender's supply", c.usdtOf(lender), 37_010)
		c.deposit(c.open(borrower), "btc", PurposeSupply, "100000000")
		for range 2 {
			c.live(600_000)
			c.btcAt(btcSound)
		}
		c.accepts(borrower, c.borrowUSDT(c.s.Pools.at("usdt.eth").Cash.String()))
		c.settle()
		c.btcAt("1")
		c.accepts(lender, c.liquidate(borrower, "max", "", "0"))
		if p := c.s.Pools.at("usdt.eth"); p.SupplyIndex.IsZero() || p.Frozen || c.usdtOf(lender) > 50 {
			t.Fatalf("loss %d: index %s, frozen: %v, and the lender has %d USDT", i+1, p.SupplyIndex, p.Frozen, c.usdtOf(lender))
		}
		c.btcAt(btcSound)
	}
}

func TestOutageGraceEndsWithAMargin(t *testing.T) {
	c, lender, borrower := dipped(t, btcSound, underRules(NewestRules), soon)
	c.voted(stop("", FlagHalt))
	c.liftHalt()
	for price, want := range map[string]Code{"4280000000000": Grace, "4270000000000": OK} { // 37,000 · 1.05 · 1.1 = 42,735
		c := c.apart()
		if c.btcAt(price); c.ask(lender, c.liquidate(borrower, "max", "", "0")) != want {
			t.Errorf("at %s: %s, want %s", price, c.last.Code, want)
		}
	}
}

func TestJumpIsConfirmedByTheRoundsAfterIt(t *testing.T) {
	for name, tc := range map[string]struct {
		jump, step uint64 // per mille
		version    uint64
		suspect    bool
	}{
		"a fall that continues":         {940, 993, NewestRules, false},
		"a rise that continues":         {1_060, 1_007, NewestRules, false},
		"a rise that turns into a fall": {1_060, 980, NewestRules, false},
		"a fall that partly reverts":    {900, 1_007, NewestRules, true},
		"one jump after another":        {940, 940, NewestRules, true},
		"a fall under version 3":        {940, 993, 3, true},
	} {
		c, _, _ := lent(t, underRules(tc.version))
		price := 50_000 * 100_000_000 * tc.jump / 1_000
		for round := range 5 {
			c.btcAt(decimal(price))
			if suspect := lendingOf(c.s).Suspected(c.s.Prices.at("btc")); suspect != (round < 4 || tc.suspect) {
				t.Errorf("%s: suspect %d s after the jump: %v", name, 15*round, suspect)
			}
			price = price * tc.step / 1_000
		}
	}
}

func TestReorganizedTopUpLeavesFinalCollateralAlone(t *testing.T) {
	c, _, borrower := dipped(t, btcSound, underRules(NewestRules))
	id := accountOf(c, borrower)
	before, _ := c.s.Health(id)
	f := c.inflowTo(id, "btc", PurposeSupply, "30000000")
	c.all(KindInflow, f)
	c.undo(f)
	f.Block = "block-other"
	c.all(KindInflow, f)
	if after, _ := c.s.Health(id); after.CollValue != before.CollValue {
		t.Errorf("the collateral went from %s to %s", before.CollValue, after.CollValue)
	}
}

// The debt of a reversed deposit is booked, and its owner takes a new loan before it returns.
func TestNewLoanCannotTakeARecovery(t *testing.T) {
	c, _, other := lent(t, underRules(NewestRules))
	c.deposit(accountOf(c, other), "btc", PurposeSupply, "100000000")
	w := btcWallet(9)
	id := c.open(w)
	f := c.inflowTo(id, "btc", PurposeSupply, "50000000")
	c.all(KindInflow, f)
	c.withdrawBTC(w, "50000000")
	c.tick(1_000)
	c.undo(f)
	c.pay(c.payment())
	c.mine(Bitcoin, core.ReversalWindow)
	c.btcAt(btcSound)
	if c.s.Accounts.at(id).Indebted() {
		t.Fatal("the debt is not booked")
	}
	c.deposit(id, "usdt.eth", PurposeSupply, "50000000000")
	c.live(3_600_000)
	c.refresh()
	borrow := c.payout(address.ActionBorrow, "btc", "50000000", payeeBTC(1), "10000")
	if code := c.ask(w, borrow); code != HasDebt {
		t.Errorf("a loan that the deposit would repay: %s", code)
	}
	f.Height, f.Block = c.s.Tips.at(Bitcoin).Height, "block-3"
	c.all(KindInflow, f)
	c.accepts(w, borrow)
}

// A pause may mean that the price is wrong, so nobody can seize supply at it.
func TestRecoveryWaitsForAPausedPool(t *testing.T) {
	c, _, borrower, b := withdrawing(t, "10000000")
	for range 5 {
		c.btcAt("10000000000000") // The loss of 5,429 USDT is worth 5,429,000 sat.
	}
	c.confirmCancellation(b)
	c.carried(stop("btc", FlagPaused))
	for range 5 {
		c.btcAt("1000000000000")
	}
	if !c.s.Pools.at("btc").Paused {
		t.Fatal("the pool is not paused")
	}
	c.repayOnEthereum(borrower, "3010000000")
	if has := c.holdsBTC(accountOf(c, borrower)); has.Less(n("4500000")) {
		t.Errorf("the borrower keeps %s sat", has)
	}
}

// A reversed deposit that does not return keeps the record of an assessment while the loan recovers.
func TestOldAssessmentDoesNotPriceALaterOne(t *testing.T) {
	c, lender, borrower := dipped(t, btcSound, underRules(NewestRules))
	id := accountOf(c, borrower)
	f := c.inflowTo(id, "btc", PurposeSupply, "50000000")
	c.all(KindInflow, f)
	c.undo(f)
	c.btcAt("1000000000000")
	c.accepts(lender, c.liquidate(borrower, "max", "", "0")) // 5,000 USDT are covered.
	c.deposit(id, "btc", PurposeSupply, "100000000")
	c.deposit(id, "btc", PurposeSupply, "10000")
	before := c.bookedUSDT()
	c.btcAt("100000000000")
	c.accepts(lender, c.liquidate(borrower, "max", "", "0"))
	wantAbout(t, "the second loss", c.bookedUSDT()-before, 5_000-952-500)
}
