package ledger_test

import (
	"fmt"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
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

func usdtOf(c *Cluster, w Wallet) int {
	return wholeUSDT(LendingOf(c.State).SuppliedIn(AccountOf(c, w), "usdt.eth"))
}

func usdtOwed(c *Cluster, w Wallet) int {
	return wholeUSDT(LendingOf(c.State).OwedIn(AccountOf(c, w), "usdt.eth"))
}

// bookedUSDT returns the pool's total losses.
func bookedUSDT(c *Cluster) int { return wholeUSDT(At(&c.State.Pools, "usdt.eth").Treasury.Losses) }

func lenderOf(c *Cluster, i int, usdt uint64) Wallet {
	w := ETHWallet(i)
	c.Deposit(c.Open(w), "usdt.eth", PurposeSupply, Decimal(usdt*1_000_000))
	return w
}

func seizing(c *Cluster, borrower Wallet, pool string) address.Command {
	cmd := liquidateCommand(c, borrower, "max", "", "0")
	cmd.CollateralPool, cmd.MaxFee = pool, c.State.Grammar().Amount(pool, "0")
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
	c, stayer, borrower := dipped(t, btcSound, UnderRules(NewestRules))
	runner, liquidator := lenderOf(c, 8, 100_000), lenderOf(c, 9, 28_575)
	btcAt(c, btcCrashed)
	c.Accepts(liquidator, liquidateCommand(c, borrower, "max", "", "0"))
	explainedLiquidation(c)
	if p := At(&c.State.Pools, "usdt.eth"); !p.Deficit.IsZero() || p.Frozen || c.State.Recoveries.Len() > 0 {
		t.Fatalf("deficit %s, frozen: %v, %d recoveries", p.Deficit, p.Frozen, c.State.Recoveries.Len())
	}
	wantAbout(t, "the runner's supply", usdtOf(c, runner), 100_000-usualLoss/2)
	c.Accepts(runner, c.Payout(address.ActionWithdraw, "usdt.eth", c.State.MaxWithdraw(AccountOf(c, runner), "usdt.eth").String(), PayeeETH, "10000000"))
	c.Settle()
	wantAbout(t, "what the runner has left", usdtOf(c, runner), 0)
	wantAbout(t, "the other lender's supply", usdtOf(c, stayer), 100_000-usualLoss/2)

	// The booking is final, so the borrower keeps a later deposit.
	c.Deposit(AccountOf(c, borrower), "usdt.eth", PurposeSupply, "5000000000")
	wantAbout(t, "the borrower's later deposit", usdtOf(c, borrower), 5_000)
	c.Restart()
}

func TestLaterDepositLiquidatesAndLeavesAtPar(t *testing.T) {
	c, lender, borrower := dipped(t, btcSound, UnderRules(NewestRules))
	second := BTCWallet(9)
	c.Deposit(c.Open(second), "btc", PurposeSupply, "100000000")
	c.Refresh()
	c.Accepts(second, c.BorrowUSDT("26000000000"))
	c.Settle()
	btcAt(c, btcCrashed)
	c.Accepts(lender, liquidateCommand(c, borrower, "max", "", "0"))
	newcomer := lenderOf(c, 8, 50_000)
	btcAt(c, btcCrashed)
	c.Accepts(newcomer, liquidateCommand(c, second, "10000000000", "", "0"))
	wantAbout(t, "what the newcomer may withdraw", wholeUSDT(c.State.MaxWithdraw(AccountOf(c, newcomer), "usdt.eth")), 40_000)
}

func TestOrderOfThoseWhoPayForBadDebt(t *testing.T) {
	for name, tc := range map[string]struct{ insurer, bond, insurerPays, bondPays, lendersPay int }{
		"an insurer without any bond": {insurer: 10_000, insurerPays: usualLoss},
		"an insurer before a bond":    {insurer: 5_000, bond: 5_000, insurerPays: 5_000, bondPays: usualLoss - 5_000},
		"both before the lenders":     {insurer: 2_000, bond: 2_000, insurerPays: 2_000, bondPays: 2_000, lendersPay: usualLoss - 4_000},
	} {
		t.Run(name, func(t *testing.T) {
			c, lender, borrower := dipped(t, btcSound, UnderRules(NewestRules))
			insurer := lenderOf(c, 8, uint64(tc.insurer))
			c.State.Params.Insurance = []AccountID{AccountOf(c, insurer)}
			if tc.bond > 0 {
				c.Accepts(lenderOf(c, 9, uint64(tc.bond+2)), lockCommand(c, 0, "usdt.eth", fmt.Sprint(tc.bond*1_000_000)))
			}
			btcAt(c, btcCrashed)
			c.Accepts(lender, liquidateCommand(c, borrower, "max", "", "0"))
			bond := LendingOf(c.State).SuppliedIn(c.State.BondID(c.State.Epoch().Members[0].ID, "usdt.eth"), "usdt.eth")
			wantAbout(t, "the insurer", usdtOf(c, insurer), tc.insurer-tc.insurerPays)
			wantAbout(t, "the bond", wholeUSDT(bond), tc.bond-tc.bondPays)
			wantAbout(t, "the lender", usdtOf(c, lender), 100_000-28_571-tc.lendersPay)
		})
	}
}

// A liquidation accepts prices that are 15 minutes old, and the members attest those prices.
func TestBondsTakeOverBadDebtAtOldPrices(t *testing.T) {
	c, lender, borrower := dipped(t, btcSound, UnderRules(NewestRules))
	operator := BTCWallet(8)
	c.Deposit(c.Open(operator), "btc", PurposeSupply, "100000000")
	c.Accepts(operator, lockCommand(c, 0, "btc", "100000000"))
	btcAt(c, btcCrashed)
	for range 10 {
		c.Tick(15_000)
	}
	c.Accepts(lender, liquidateCommand(c, borrower, "max", "", "0"))
	wantAbout(t, "the lender", usdtOf(c, lender), 100_000-28_571)
}

func TestBriefLowForgivesNoDebt(t *testing.T) {
	c, lender, borrower := dipped(t, "90000000000", UnderRules(NewestRules)) // The collateral is worth 900 USD.
	if code := c.Ask(lender, seizing(c, borrower, "usdt.eth")); code != NoCollateral {
		t.Errorf("a request for a write-off: %s", code)
	}
	btcAt(c, "90000000000")
	btcAt(c, btcSound)
	wantAbout(t, "the debt", usdtOwed(c, borrower), 37_000)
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
			c, lender, borrower := dipped(t, btcSound, UnderRules(NewestRules), etherPool, func(g *Genesis) { g.Pools[1].LTV, g.Pools[1].LT = 0, tc.threshold })
			mintSupply(c, AccountOf(c, borrower), "eth", Num(tc.wei))
			btcAt(c, btcCrashed)
			c.Accepts(lender, seizing(c, borrower, "btc"))
			wantAbout(t, "the loss while supply remains", bookedUSDT(c), 0)
			c.Accepts(lender, seizing(c, borrower, "eth"))
			explainedLiquidation(c)
			wantAbout(t, "the loss", bookedUSDT(c), tc.loss)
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
		c, lender, borrower := dipped(t, btcSound, UnderRules(NewestRules), etherPool)
		mintSupply(c, AccountOf(c, borrower), "eth", Num(tc.wei))
		btcAt(c, btcCrashed)
		price, p := At(&c.State.Prices, "eth"), At(&c.State.Pools, "eth")
		price.Millis, p.Paused = price.Millis-1_000_000, tc.paused
		LendingOf(c.State).Prices.Put("eth", price)
		LendingOf(c.State).Pools.Put("eth", p)
		c.Accepts(lender, seizing(c, borrower, "btc"))
		explainedLiquidation(c)
		wantAbout(t, name, bookedUSDT(c), tc.loss)
	}
}

// mintSupply credits an amount of any size without a chain.
func mintSupply(c *Cluster, id AccountID, pool string, amount fixed.Int) {
	p := At(&c.State.Pools, pool)
	p.Credited = Must(fixed.Add(p.Credited, amount))
	LendingOf(c.State).Pools.Put(pool, p)
	if _, code := LendingOf(c.State).Mint(id, pool, amount); code != OK {
		c.T.Fatal(code)
	}
}

func TestSuspendedBalanceIsAppliedBeforeTheBooking(t *testing.T) {
	c, lender, borrower := dipped(t, btcSound, UnderRules(NewestRules), func(g *Genesis) { g.Pools[0].SupplyCap = Num("100000000") })
	c.Deposit(AccountOf(c, borrower), "btc", PurposeSupply, "10500000")
	btcAt(c, btcCrashed)
	c.Accepts(lender, liquidateCommand(c, borrower, "max", "", "0"))
	explainedLiquidation(c)
	wantAbout(t, "the loss while the deposit can be seized", bookedUSDT(c), 0)
	c.Accepts(lender, liquidateCommand(c, borrower, "max", "", "0"))
	wantAbout(t, "the loss", bookedUSDT(c), usualLoss-3_000)
}

func TestRepaymentInTransitPostponesItsOwnValue(t *testing.T) {
	for usdt, loss := range map[uint64]int{100: usualLoss - 100, 3_000: usualLoss - 3_000, 10_000: 0} {
		c, lender, borrower := dipped(t, btcSound, UnderRules(NewestRules))
		c.All(KindInflow, c.InflowTo(AccountOf(c, borrower), "usdt.eth", PurposeRepay, Decimal(usdt*1_000_000)))
		btcAt(c, btcCrashed)
		c.Accepts(lender, liquidateCommand(c, borrower, "max", "", "0"))
		explainedLiquidation(c)
		wantAbout(t, "the loss with the last seizure", bookedUSDT(c), loss)
		c.Restart()
		c.Rounds(4)
		btcAt(c, btcCrashed)
		wantAbout(t, "the loss in the end", bookedUSDT(c), loss)
		if At(&c.State.Accounts, AccountOf(c, borrower)).Indebted() || c.State.Recoveries.Len() > 0 {
			t.Errorf("%d USDT: the borrower owes %d, with %d records", usdt, usdtOwed(c, borrower), c.State.Recoveries.Len())
		}
	}
}

// withdrawing is the usual loan after its liquidation, while a withdrawal of further collateral is being canceled.
func withdrawing(t *testing.T, sats string) (c *Cluster, lender, borrower Wallet, b Batch) {
	c, lender, borrower = dipped(t, btcSound, UnderRules(NewestRules))
	c.Deposit(AccountOf(c, borrower), "btc", PurposeSupply, sats)
	c.Refresh()
	c.WithdrawBTC(borrower, sats)
	c.Tick(1_000)
	b = c.Payment()
	btcAt(c, btcCrashed)
	c.Live(360_000)
	c.Accepts(lender, liquidateCommand(c, borrower, "max", "", "0"))
	return c, lender, borrower, b
}

func confirmCancellation(c *Cluster, b Batch) {
	c.T.Helper()
	b, newest := c.Newest(b)
	if !newest.Cancels() {
		c.T.Fatal("the payout is not being canceled")
	}
	spent, final := c.SpentFact(b), c.FinalFact(b, OutcomeSelf)
	c.All(KindSpent, spent)
	c.Mine(b.Chain, 12)
	c.All(KindFinal, final)
}

func TestCanceledWithdrawalPaysTheDebtThatItCovers(t *testing.T) {
	c, lender, borrower, b := withdrawing(t, "110000000")
	btcAt(c, "1000000000") // A brief low books nothing of the covered debt.
	btcAt(c, btcCrashed)
	confirmCancellation(c, b)
	c.Rounds(2)
	if state := c.StateOf(b.Outflows[0]); state != Refunded || bookedUSDT(c) > 0 {
		t.Errorf("the withdrawal is %s, and %d USDT are lost", state, bookedUSDT(c))
	}
	wantAbout(t, "the debt", usdtOwed(c, borrower), usualLoss)
	wantAbout(t, "the lender", usdtOf(c, lender), 100_000-28_571)
}

func TestWithdrawalThatIsPaidAfterAllIsBookedThen(t *testing.T) {
	c, _, _, b := withdrawing(t, "110000000")
	spent, final := c.SpentFact(b), c.FinalFact(b, OutcomePaid)
	spent.Body, final.Body = 0, 0
	c.All(KindSpent, spent)
	c.Mine(Bitcoin, 12)
	c.All(KindFinal, final)
	btcAt(c, btcCrashed)
	wantAbout(t, "the loss", bookedUSDT(c), usualLoss)
}

// 0.1 BTC in transit cover 3,000 USDT, and the rest is booked. Then the price recovers.
func TestWhatRemainsOfFundsInTransitJoinsTheReserve(t *testing.T) {
	const sats, own = 10_000_000, 7_000_000
	repay := func(c *Cluster, _, borrower Wallet) { repayOnEthereum(c, borrower, "3010000000") }
	for name, tc := range map[string]struct {
		price         string
		before, after func(c *Cluster, lender, borrower Wallet) // the cancellation is final
		recovered     uint64
	}{
		"a liquidator takes a part": {price: "3500000000000", recovered: sats - 9_000_000, after: func(c *Cluster, lender, borrower Wallet) {
			btcAt(c, "3500000000000")
			c.Accepts(lender, liquidateCommand(c, borrower, "max", "", "0"))
		}},
		"the borrower repays afterwards": {price: btcSound, after: repay, recovered: sats},
		"the borrower repays first":      {price: btcSound, before: repay, recovered: sats},
		"more remains than was lost":     {price: "10000000000000", after: repay, recovered: 5_429_000},
	} {
		t.Run(name, func(t *testing.T) {
			c, lender, borrower, b := withdrawing(t, Decimal(sats))
			id := AccountOf(c, borrower)
			wantAbout(t, "the loss", bookedUSDT(c), usualLoss-3_000)
			lenderHad := usdtOf(c, lender)
			for range 5 { // until a jump is confirmed
				btcAt(c, tc.price)
			}
			if tc.before != nil {
				tc.before(c, lender, borrower)
			}
			confirmCancellation(c, b)
			if tc.after != nil {
				if code := c.Ask(borrower, c.Payout(address.ActionWithdraw, "btc", "100000", PayeeBTC(1), "20000")); code != HasDebt {
					t.Errorf("a withdrawal of recoverable funds: %s", code)
				}
				c.Restart()
				tc.after(c, lender, borrower)
			}
			c.Deposit(id, "btc", PurposeSupply, Decimal(own))
			btcAt(c, tc.price)
			p := At(&c.State.Pools, "btc")
			reserve, _ := LessOrZero(p.TreasuryBalance(), c.State.Treasury("btc").Payable).Uint64()
			if reserve+2_000 < tc.recovered || reserve > tc.recovered+2_000 || usdtOf(c, lender) > lenderHad {
				t.Errorf("%d sat cannot be paid out, want about %d; the lender went from %d to %d USDT", reserve, tc.recovered, lenderHad, usdtOf(c, lender))
			}
			if has := c.HoldsBTC(id); has.Less(fixed.New(own)) || c.State.Recoveries.Len() > 0 {
				t.Errorf("the borrower keeps %s sat of a later deposit of %d, with %d records", has, own, c.State.Recoveries.Len())
			}
		})
	}
}

// repayOnEthereum has a repayment swept and credited, and leaves Bitcoin's payouts where they are.
func repayOnEthereum(c *Cluster, borrower Wallet, units string) {
	c.All(KindInflow, c.InflowTo(AccountOf(c, borrower), "usdt.eth", PurposeRepay, units))
	for range 4 {
		c.Tick(1_000)
		for _, b := range c.Payments() {
			if b.Chain == Ethereum {
				c.Pay(b)
			}
		}
	}
}

func TestLaterDepositIsNeverRecovered(t *testing.T) {
	c, _, borrower, b := withdrawing(t, "10000000")
	id := AccountOf(c, borrower)
	c.Deposit(id, "btc", PurposeSupply, "70000000")
	btcAt(c, btcCrashed)
	confirmCancellation(c, b)
	c.Deposit(id, "usdt.eth", PurposeRepay, "3010000000")
	if has := c.HoldsBTC(id); !near(has, Num("70000000")) {
		t.Errorf("the borrower keeps %s sat", has)
	}
}

// A deposit of 0.5 BTC is withdrawn, and then leaves the chain for longer than 72 blocks.
// From FinalPayouts on, the withdrawal would wait.
func TestReversedDepositIsAwaitedBookedAndRecovered(t *testing.T) {
	c, _, other := Lent(t, UnderRules(5))
	w := BTCWallet(9)
	id := c.Open(w)
	f := c.InflowTo(id, "btc", PurposeSupply, "50000000")
	c.All(KindInflow, f)
	c.WithdrawBTC(w, "50000000")
	c.Tick(1_000)
	c.Undo(f)
	c.Pay(c.Payment())
	c.Live(600_000)
	if lost := At(&c.State.Pools, "btc").Treasury.Losses; !lost.IsZero() {
		t.Fatalf("%s sat are booked while the deposit is expected back", lost)
	}
	c.Mine(Bitcoin, core.ReversalWindow)
	btcAt(c, btcSound)
	left := c.HoldsBTC(AccountOf(c, other))
	if At(&c.State.Accounts, id).Indebted() || Num("50010000").Less(left) {
		t.Fatalf("the debt is not booked, and the lender has %s sat", left)
	}
	c.Restart()
	f.Height, f.Block = At(&c.State.Tips, Bitcoin).Height, "block-3"
	c.All(KindInflow, f)
	if p := At(&c.State.Pools, "btc"); !near(c.HoldsBTC(id), fixed.Int{}) || !near(p.TreasuryBalance(), Num("50000000")) || c.HoldsBTC(AccountOf(c, other)) != left {
		t.Errorf("its owner has %s sat, and the treasury %s", c.HoldsBTC(id), p.TreasuryBalance())
	}
}

// The only lender of a pool loses everything, twice.
func TestPoolWorksAfterATotalLoss(t *testing.T) {
	c := Running(t, UnderRules(NewestRules), func(g *Genesis) { g.Params.DeviationBps = 10_000 })
	for i := range 2 {
		lender, borrower := lenderOf(c, 10+i, 37_010), BTCWallet(20+i)
		wantAbout(t, "a new lender's supply", usdtOf(c, lender), 37_010)
		c.Deposit(c.Open(borrower), "btc", PurposeSupply, "100000000")
		for range 2 {
			c.Live(600_000)
			btcAt(c, btcSound)
		}
		c.Accepts(borrower, c.BorrowUSDT(At(&c.State.Pools, "usdt.eth").Cash.String()))
		c.Settle()
		btcAt(c, "1")
		c.Accepts(lender, liquidateCommand(c, borrower, "max", "", "0"))
		if p := At(&c.State.Pools, "usdt.eth"); p.SupplyIndex.IsZero() || p.Frozen || usdtOf(c, lender) > 50 {
			t.Fatalf("loss %d: index %s, frozen: %v, and the lender has %d USDT", i+1, p.SupplyIndex, p.Frozen, usdtOf(c, lender))
		}
		btcAt(c, btcSound)
	}
}

func TestOutageGraceEndsWithAMargin(t *testing.T) {
	c, lender, borrower := dipped(t, btcSound, UnderRules(NewestRules), Soon)
	c.Voted(StopProposal("", FlagHalt))
	liftHalt(c)
	for price, want := range map[string]Code{"4280000000000": Grace, "4270000000000": OK} { // 37,000 · 1.05 · 1.1 = 42,735
		c := c.Apart()
		if btcAt(c, price); c.Ask(lender, liquidateCommand(c, borrower, "max", "", "0")) != want {
			t.Errorf("at %s: %s, want %s", price, c.Last.Code, want)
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
		c, _, _ := Lent(t, UnderRules(tc.version))
		price := 50_000 * 100_000_000 * tc.jump / 1_000
		for round := range 5 {
			btcAt(c, Decimal(price))
			if suspect := LendingOf(c.State).Suspected(At(&c.State.Prices, "btc")); suspect != (round < 4 || tc.suspect) {
				t.Errorf("%s: suspect %d s after the jump: %v", name, 15*round, suspect)
			}
			price = price * tc.step / 1_000
		}
	}
}

func TestReorganizedTopUpLeavesFinalCollateralAlone(t *testing.T) {
	c, _, borrower := dipped(t, btcSound, UnderRules(NewestRules))
	id := AccountOf(c, borrower)
	before, _ := c.State.Health(id)
	f := c.InflowTo(id, "btc", PurposeSupply, "30000000")
	c.All(KindInflow, f)
	c.Undo(f)
	f.Block = "block-other"
	c.All(KindInflow, f)
	if after, _ := c.State.Health(id); after.CollValue != before.CollValue {
		t.Errorf("the collateral went from %s to %s", before.CollValue, after.CollValue)
	}
}

// The debt of a reversed deposit is booked, and its owner takes a new loan before it returns.
func TestNewLoanCannotTakeARecovery(t *testing.T) {
	c, _, other := Lent(t, UnderRules(5))
	c.Deposit(AccountOf(c, other), "btc", PurposeSupply, "100000000")
	w := BTCWallet(9)
	id := c.Open(w)
	f := c.InflowTo(id, "btc", PurposeSupply, "50000000")
	c.All(KindInflow, f)
	c.WithdrawBTC(w, "50000000")
	c.Tick(1_000)
	c.Undo(f)
	c.Pay(c.Payment())
	c.Mine(Bitcoin, core.ReversalWindow)
	btcAt(c, btcSound)
	if At(&c.State.Accounts, id).Indebted() {
		t.Fatal("the debt is not booked")
	}
	c.Deposit(id, "usdt.eth", PurposeSupply, "50000000000")
	c.Live(3_600_000)
	c.Refresh()
	borrow := c.Payout(address.ActionBorrow, "btc", "50000000", PayeeBTC(1), "10000")
	if code := c.Ask(w, borrow); code != HasDebt {
		t.Errorf("a loan that the deposit would repay: %s", code)
	}
	f.Height, f.Block = At(&c.State.Tips, Bitcoin).Height, "block-3"
	c.All(KindInflow, f)
	c.Accepts(w, borrow)
}

// A pause may mean that the price is wrong, so nobody can seize supply at it.
func TestRecoveryWaitsForAPausedPool(t *testing.T) {
	c, _, borrower, b := withdrawing(t, "10000000")
	for range 5 {
		btcAt(c, "10000000000000") // The loss of 5,429 USDT is worth 5,429,000 sat.
	}
	confirmCancellation(c, b)
	c.Carried(StopProposal("btc", FlagPaused))
	for range 5 {
		btcAt(c, "1000000000000")
	}
	if !At(&c.State.Pools, "btc").Paused {
		t.Fatal("the pool is not paused")
	}
	repayOnEthereum(c, borrower, "3010000000")
	if has := c.HoldsBTC(AccountOf(c, borrower)); has.Less(Num("4500000")) {
		t.Errorf("the borrower keeps %s sat", has)
	}
}

// A reversed deposit that does not return keeps the record of an assessment while the loan recovers.
func TestOldAssessmentDoesNotPriceALaterOne(t *testing.T) {
	c, lender, borrower := dipped(t, btcSound, UnderRules(NewestRules))
	id := AccountOf(c, borrower)
	f := c.InflowTo(id, "btc", PurposeSupply, "50000000")
	c.All(KindInflow, f)
	c.Undo(f)
	btcAt(c, "1000000000000")
	c.Accepts(lender, liquidateCommand(c, borrower, "max", "", "0")) // 5,000 USDT are covered.
	c.Deposit(id, "btc", PurposeSupply, "100000000")
	c.Deposit(id, "btc", PurposeSupply, "10000")
	before := bookedUSDT(c)
	btcAt(c, "100000000000")
	c.Accepts(lender, liquidateCommand(c, borrower, "max", "", "0"))
	wantAbout(t, "the second loss", bookedUSDT(c)-before, 5_000-952-500)
}
