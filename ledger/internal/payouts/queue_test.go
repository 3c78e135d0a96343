package payouts_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// Two lenders have had their quarter of the caps, and nobody else waits. Both are paid as the
// bucket refills.
func TestAccountsPastTheirQuarterArePaid(t *testing.T) {
	for version, want := range map[uint64]OutflowState{2: Queued, 3: Paid} {
		c, ws := capped(t, 4)
		c.State.Version = version
		c.Leave(ws[0], 4_000)
		c.Leave(ws[1], 4_000)
		c.Settle()
		a, b := c.Leave(ws[0], 1_500), c.Leave(ws[1], 1_500)
		for range 2 {
			c.Later(core.HourMillis)
			c.Rounds(1)
		}
		if c.StateOf(a) != want || c.StateOf(b) != want {
			t.Errorf("rules %d, after two hours: %s and %s", version, c.StateOf(a), c.StateOf(b))
		}
	}
}

// Custody has a coin of 1 BTC and one of 0.01 BTC. The owner of the small one asks for sixteen
// small withdrawals. Another's 0.04 BTC is paid within two rounds of six blocks, whether or not
// the small ones sign enough fee to split the change.
func TestSmallPayoutsDoNotOccupyTheLargestCoin(t *testing.T) {
	NeedsRules3(t)
	for _, maxFee := range []string{"10000", "400"} {
		c, _, saver := Lent(t)
		user := BTCWallet(9)
		c.Deposit(c.Open(user), "btc", PurposeSupply, "1000000")
		for range MaxAccountOpen {
			c.Accepts(user, c.Payout(address.ActionWithdraw, "btc", "50001", PayeeBTC(1), maxFee))
		}
		o := c.WithdrawBTC(saver, "4000000")
		if c.Rounds(2); c.StateOf(o.ID) != Paid {
			t.Errorf("beside a Max fee of %s it is %s", maxFee, c.StateOf(o.ID))
		}
		if c.Rounds(10); c.State.Queue.Len() != 0 {
			t.Errorf("%d payouts with a Max fee of %s are still queued", c.State.Queue.Len(), maxFee)
		}
	}
}

func TestPayoutTakesTheSmallestCoinThatSuffices(t *testing.T) {
	NeedsRules3(t)
	c, _, w := Lent(t)
	for _, sats := range []string{"60000", "200000", "5000000"} {
		c.Deposit(AccountOf(c, w), "btc", PurposeSupply, sats)
	}
	c.WithdrawBTC(w, "100000")
	c.Tick(1000)
	if tx := c.Payment().Newest().Bitcoin; len(tx.Inputs) != 1 || tx.Inputs[0].Sats != 200_000 || len(tx.Outputs) != 2 {
		t.Errorf("%+v", tx)
	}
}

// Small payouts overlap, so that one of two coins is always in flight. A payout that needs both
// is passed by them for two hours at most.
func TestLargePayoutIsNotStarvedOfCoins(t *testing.T) {
	NeedsRules3(t)
	c, _, saver := Lent(t)
	user := BTCWallet(9)
	c.Deposit(c.Open(user), "btc", PurposeSupply, "100000000")
	c.Deposit(AccountOf(c, saver), "btc", PurposeSupply, "100000000")
	c.WithdrawBTC(user, "60000")
	c.Tick(1000)
	c.WithdrawBTC(user, "60000")
	c.Tick(1000)
	large := c.WithdrawBTC(saver, "200000000").ID
	for range 8 {
		oldest := c.Payments()[0]
		c.WithdrawBTC(user, "60000")
		c.Pay(oldest)
		c.Later(core.HourMillis / 2)
		c.RefreshFees()
		if c.Tick(1000); c.StateOf(large) != Queued {
			return
		}
	}
	t.Error("it is still queued after four hours")
}

// A borrow holds all the cash of a pool and is refunded after a day. Its interest is waived only
// if the cluster was the reason.
func TestInterestOfAnUnpaidBorrow(t *testing.T) {
	NeedsRules3(t)
	base, _, honest := Lent(t)
	base.KeepRecords()
	user := BTCWallet(3)
	id := base.Open(user)
	base.Deposit(id, "btc", PurposeSupply, "1000000000")
	base.Refresh()
	base.Accepts(honest, base.BorrowUSDT("30000000000"))
	base.Settle()
	base.Later(20 * 365 * core.DayMillis) // the treasury grows, so that it could bear the interest
	base.RefreshFees()
	for name, tc := range map[string]struct {
		cause  func(c *Cluster)
		waived bool
	}{
		"its Max fee is too low":  {func(c *Cluster) { c.Gas = func(GasAsk) uint64 { return 1_500_000 } }, false},
		"the token refuses it":    {func(c *Cluster) { c.Gas = func(GasAsk) uint64 { return 0 } }, false},
		"the asset is halted":     {func(c *Cluster) { CustodyOf(c.State).SetHalt("usdt.eth", "vote: test") }, true},
		"members do not estimate": {func(c *Cluster) { c.Estimating = true }, true},
		"it waits for a cap under version 3": {func(c *Cluster) {
			c.State.Version = 3
			p := At(&c.State.Pools, "usdt.eth")
			p.Param.CapDay = Num("1000000")
			LendingOf(c.State).Pools.Put("usdt.eth", p)
			PayoutsOf(c.State).Buckets.Put("usdt.eth", Buckets{Day: Drawn{Amount: Num("1000000000")}, Millis: c.State.Millis})
		}, false},
	} {
		c := base.Apart()
		out := c.State.NextOutflow
		c.Accepts(user, c.BorrowUSDT(At(&c.State.Pools, "usdt.eth").Cash.String()))
		tc.cause(c)
		c.Tick(2000)
		c.Later(core.DayMillis - 60_000)
		c.RefreshFees()
		c.Tick(60_000)
		if owes := At(&c.State.Accounts, id).Indebted(); c.StateOf(out) != Refunded || owes == tc.waived {
			t.Errorf("%s: the borrow is %s, interest is owed: %v", name, c.StateOf(out), owes)
		}
	}
}

// fillQueue has an account queue withdrawals of 2 USDT until the asset's queue is full. It skips
// signatures and the limit for one account, which a stranger avoids with many accounts.
func fillQueue(c *Cluster, id AccountID, stall Stall) {
	for c.State.Queue.Len() < MaxOpenOutflows {
		gross, code := LendingOf(c.State).Withdraw(id, "usdt.eth", Num("2000000"), false)
		if code != OK {
			c.T.Fatal(code)
		}
		ExecutionOf(c.State).NewOutflow(Outflow{Kind: OutflowWithdraw, Account: id, Asset: "usdt.eth", Gross: gross, MaxFee: Num("1000000"), To: PayeeETH, Stall: stall})
	}
	LendingOf(c.State).Accounts.Fold()
}

// A full queue keeps out only payouts of its own asset that are no larger than all in it, and
// nobody at all if it is full of payouts that cannot be planned.
func TestFullQueue(t *testing.T) {
	t.Parallel()
	NeedsRules3(t)
	base, stranger, w := Lent(t)
	for stall, same := range map[Stall]Code{0: OutflowCap, StallTerms: OK} {
		c := base.Apart()
		c.Broken = true // Check after each command is slow
		fillQueue(c, AccountOf(c, stranger), stall)
		oldest := Keys(&c.State.Queue)[0]
		if code := c.Ask(w, c.Payout(address.ActionBorrow, "usdt.eth", "2000000", PayeeETH, "1000000")); code != same {
			t.Errorf("stall %d, a payout of the same size: %s", stall, code)
		}
		larger := c.State.NextOutflow
		c.Accepts(w, c.BorrowUSDT("1000000000"))
		if c.StateOf(oldest) != Refunded || c.State.Queue.Len() != MaxOpenOutflows {
			t.Errorf("stall %d: the oldest is %s, %d are queued", stall, c.StateOf(oldest), c.State.Queue.Len())
		}
		btc := c.WithdrawBTC(w, "100000").ID
		if c.Tick(1000); c.StateOf(btc) != Planned || stall == StallTerms && c.StateOf(larger) != Planned {
			t.Errorf("stall %d: bitcoin is %s, the larger payout is %s", stall, c.StateOf(btc), c.StateOf(larger))
		}
		if err := c.State.Check(); err != nil {
			t.Error(err)
		}
	}
}

// A payout that is cancelled before its plan costs nothing, so it numbers no address, and the
// state keeps only the newest of them.
func TestCancelledPayoutsLeaveNoTrace(t *testing.T) {
	NeedsRules3(t)
	c, lender, w := Lent(t)
	first := c.WithdrawBTC(w, "100000").ID
	c.Accepts(w, address.Command{Action: address.ActionCancelOutflow, Outflow: first})
	if c.State.Mapped.Len() != 0 {
		t.Error("a cancelled payout has numbered its address")
	}
	paid := c.WithdrawBTC(w, "100000").ID
	if c.Settle(); At(&c.State.Outflows, paid).Mapped != 1 && !c.State.Has(core.Archiving) {
		t.Errorf("a paid one has the number %d", At(&c.State.Outflows, paid).Mapped)
	}
	rows := c.State.Outflows.Len()
	fillQueue(c, AccountOf(c, lender), 0)
	for _, id := range Keys(&c.State.Queue) {
		ExecutionOf(c.State).Refund(At(&c.State.Outflows, id), fixed.Int{}, true)
	}
	if Has(&c.State.Outflows, first) || !Has(&c.State.Outflows, paid) || c.State.Outflows.Len() != rows+payouts.MaxUnplannedKept-1 || c.State.Check() != nil {
		t.Errorf("%d outflows are kept, %d before; %v", c.State.Outflows.Len(), rows, c.State.Check())
	}
}

// Payouts on Solana fill all slots and never land. Once they are being retried, they hold no slot.
func TestStuckNumberedPayoutsHoldUpNobody(t *testing.T) {
	NeedsRules3(t)
	c := OnFourChains(t)
	w := ETHWallet(8)
	c.Supplied(w, "sol", "20000000000", MarkerFor+10_000)
	c.Supplied(w, "usdc.sol", "5000000000", MarkerFor+10_000)
	slots := payouts.MaxSenderInFlight
	if c.State.Has(core.WidePipeline) {
		slots = payouts.WideNumberedOpen
	}
	if open := requestMany(&c, slots, "sol", PayeeSOL, "4000000", MarkerFor+10_000); open != slots {
		t.Fatalf("%d of %d slots are taken", open, slots)
	}
	if o := c.Withdraws(w, "usdc.sol", "1000000000", PayeeSOL, "4000000"); o.State != Planned {
		t.Errorf("another asset of the chain is %s", o.State)
	}
	o := c.Withdraws(w, "sol", "1000000000", PayeeSOL, "4000000")
	if o.State != Queued {
		t.Fatalf("a payout beyond the slots is %s", o.State)
	}
	if c.Time(35_000); c.StateOf(o.ID) != Planned {
		t.Errorf("after the first retry it is %s", c.StateOf(o.ID))
	}
}

// A lender is past their quarter, and the buckets have room. A stranger with 9 USDT asks for
// withdrawals and cancels each before members have estimated it, which costs nothing.
func TestCancelledPayoutsStarveNoAccountPastItsQuarter(t *testing.T) {
	NeedsRules3(t)
	for _, attacked := range []bool{false, true} {
		c, ws := capped(t, 4)
		stranger := ETHWallet(9)
		c.Deposit(c.Open(stranger), "usdt.eth", PurposeSupply, "10000000")
		c.Leave(ws[0], 4_000)
		c.Settle()
		c.Later(2 * core.HourMillis)
		c.RefreshFees()
		c.Estimating = true // members answer a second after they are asked
		held := LendingOf(c.State).SuppliedIn(AccountOf(c, stranger), "usdt.eth")
		honest, last := c.Leave(ws[0], 1_500), uint64(0)
		for range 120 {
			if attacked {
				next := c.Leave(stranger, 2, "1000000")
				if last != 0 {
					c.Accepts(stranger, address.Command{Action: address.ActionCancelOutflow, Outflow: last})
				}
				last = next
			}
			for of, ask := range c.State.GasAsks() {
				if c.State.Millis >= ask.Millis+1000 {
					c.Estimate(of, ask)
				}
			}
			c.Tick(1000)
			if c.State.Millis%30_000 < 1000 {
				c.FeeRate(Ethereum, Gwei, Gwei)
			}
		}
		if last != 0 {
			c.Accepts(stranger, address.Command{Action: address.ActionCancelOutflow, Outflow: last})
		}
		if o := At(&c.State.Outflows, honest); o.State == Queued {
			t.Errorf("attacked %v: after two minutes the older payout is %s, although the caps let it (%v); the stranger had %s and has %s",
				attacked, o.State, c.State.CapsLet(o), held, LendingOf(c.State).SuppliedIn(AccountOf(c, stranger), "usdt.eth"))
		}
	}
}

// Sixty-four small payouts on Solana never land. They are all being retried.
func TestManyRetriedPayoutsHoldNoSlots(t *testing.T) {
	NeedsRules3(t)
	c := OnFourChains(t)
	w := ETHWallet(8)
	c.Supplied(w, "usdc.sol", "5000000000", MarkerFor+10_000)
	for i := range 4 {
		c.Supplied(ETHWallet(20+i), "usdc.sol", "20000000", MarkerFor+10_000)
	}
	c.Broken = true // Check after each command is slow
	for i := range 4 {
		for range MaxAccountOpen {
			c.Withdraws(ETHWallet(20+i), "usdc.sol", "1000000", PayeeSOL, "500000")
		}
		c.Time(35_000)
	}
	o := c.Withdraws(w, "usdc.sol", "1000000000", PayeeSOL, "4000000")
	c.Time(300_000)
	retried := 0
	for _, b := range c.Payments() {
		if b.Newest().K > 0 {
			retried++
		}
	}
	if c.StateOf(o.ID) == Queued {
		t.Errorf("after five minutes the payout is still queued behind %d retried payouts of 1 USDC", retried)
	}
}

// splitPayout plans an honest payout from the only large coin, while a stranger's
// payouts are queued. The stranger then cancels them.
func splitPayout(t *testing.T, rate uint64, strangers int) (*Cluster, Outflow) {
	c, _, w := Lent(t, func(g *Genesis) { g.Chains[0].MaxRate = 200_000 })
	stranger := BTCWallet(9)
	id := c.Open(stranger)
	c.Deposit(id, "btc", PurposeSupply, "2000000")
	c.WithdrawBTC(stranger, "100000") // the stranger's own coin is in flight
	c.Tick(1000)
	c.FeeRate(Bitcoin, rate, 0)
	honest := c.State.NextOutflow
	c.Accepts(w, c.Payout(address.ActionWithdraw, "btc", "4000000", PayeeBTC(1), "50000"))
	for range strangers {
		c.Accepts(stranger, c.Payout(address.ActionWithdraw, "btc", "60000", PayeeBTC(2), "20000"))
	}
	c.Tick(1000)
	for i := range uint64(strangers) {
		c.Accepts(stranger, address.Command{Action: address.ActionCancelOutflow, Outflow: honest + 1 + i})
	}
	if c.StateOf(honest) != Planned {
		t.Fatalf("the payout is %s", c.StateOf(honest))
	}
	return c, At(&c.State.Outflows, honest)
}

func TestSplittingChangeCostsAtMostThreeOutputs(t *testing.T) {
	NeedsRules3(t)
	_, alone := splitPayout(t, 20_000, 0)
	if _, o := splitPayout(t, 20_000, 15); o.Fee != Must(fixed.Add(alone.Fee, fixed.New(3*31*20))) { // 31 vB each at 20 sat/vB
		t.Errorf("fifteen waiting payouts raised another's fee from %s to %s sat", alone.Fee, o.Fee)
	}
}

// The rate rises from 56 to 80 sat/vB, and the chain's limit is 200.
func TestSplitPayoutCanBeBumped(t *testing.T) {
	NeedsRules3(t)
	for _, strangers := range []int{0, 15} {
		c, o := splitPayout(t, 56_000, strangers)
		c.MineSlowly(Bitcoin, payouts.FirstBumpBlocks)
		c.FeeRate(Bitcoin, 80_000, 0)
		c.Tick(1000)
		if b := At(&c.State.Batches, o.Batch); b.Newest().Bitcoin.Rate < 80_000 {
			t.Errorf("with %d outputs it stays at %d sat/kvB; stuck at the cap: %v", len(b.Newest().Bitcoin.Outputs), b.Newest().Bitcoin.Rate, b.Stuck != 0)
		}
	}
}

// A borrower holds all the cash of a pool with a payee that passes every estimate and takes no
// payment. Each plan expires, and the fourth expiry refunds the borrow.
func TestExpiredBorrowPaysInterest(t *testing.T) {
	NeedsRules3(t)
	c := OnFourChains(t)
	lender, user := ETHWallet(8), BTCWallet(3)
	c.Supplied(lender, "usdc.sol", "100000000000", MarkerFor+10_000)
	id := c.Open(user)
	c.Deposit(id, "btc", PurposeSupply, "1000000000")
	c.Time(15_000)
	g := c.State.Grammar()
	borrow := func(w Wallet, units string) uint64 {
		out := c.State.NextOutflow
		c.Accepts(w, address.Command{
			Action: address.ActionBorrow, Pool: "usdc.sol", Amount: g.Amount("usdc.sol", units), MaxFee: g.Amount("usdc.sol", "4000000"),
			To: Must(address.SplitCAIP10(SolanaCAIP2 + ":" + PayeeSOL)),
		})
		c.Time(1000)
		return out
	}
	borrow(BTCWallet(2), "10000000000")
	c.Lands(c.Payment(), MarkerFor+10_000)
	c.Later(365 * core.DayMillis) // the treasury grows, so that it can bear the interest
	c.Time(30_000)
	out := borrow(user, At(&c.State.Pools, "usdc.sol").Cash.String())
	treasury := At(&c.State.Pools, "usdc.sol").TreasuryShares
	for range payouts.MaxReverts + 1 {
		c.Later(600_000)
		c.Time(20_000)
		b := c.Payment()
		c.Some(3, KindFinal, FinalFact{Batch: b.ID, Body: b.Newest().Body, Outcome: OutcomeExpired, Fee: fixed.Int{}})
		c.Time(1000)
	}
	if c.StateOf(out) != Refunded {
		t.Fatalf("the borrow is %s", c.StateOf(out))
	}
	if !At(&c.State.Accounts, id).Indebted() {
		t.Errorf("the pool's cash was held for 40 minutes and no interest is owed; treasury shares went from %s to %s", treasury, At(&c.State.Pools, "usdc.sol").TreasuryShares)
	}
}

// A gift of a second asset must not turn an outage of the collateral's price into the borrower's fault.
func TestPayoutKeepsItsRankDuringAPriceOutage(t *testing.T) {
	x, w := OnFourChains(t), BTCWallet(3)
	c := x.Cluster
	c.Deposit(c.Open(w), "btc", PurposeSupply, "100000000")
	x.Supplied(w, "usdc.sol", "20000000", MarkerFor+10_000)
	x.Time(15_000)
	c.RefreshFees()
	out := c.State.NextOutflow
	c.Accepts(w, c.BorrowUSDT("20000000000"))

	price := At(&c.State.Prices, "btc")
	price.Millis = 1
	LendingOf(c.State).Prices.Put("btc", price)
	c.Tick(1000)
	if o := At(&c.State.Outflows, out); o.State != Queued || o.Stall == StallTerms {
		t.Errorf("the borrow is %s with stall %d", o.State, o.Stall)
	}
}
