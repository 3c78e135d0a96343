package ledger

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// Two lenders have had their quarter of the caps, and nobody else waits. Both are paid as the
// bucket refills.
func TestAccountsPastTheirQuarterArePaid(t *testing.T) {
	for version, want := range map[uint64]OutflowState{2: Queued, 3: Paid} {
		c, ws := capped(t, 4)
		c.s.Version = version
		c.leave(ws[0], 4_000)
		c.leave(ws[1], 4_000)
		c.settle()
		a, b := c.leave(ws[0], 1_500), c.leave(ws[1], 1_500)
		for range 2 {
			c.later(core.HourMillis)
			c.rounds(1)
		}
		if c.state(a) != want || c.state(b) != want {
			t.Errorf("rules %d, after two hours: %s and %s", version, c.state(a), c.state(b))
		}
	}
}

// Custody has a coin of 1 BTC and one of 0.01 BTC. The owner of the small one asks for sixteen
// small withdrawals. Another's 0.04 BTC is paid within two rounds of six blocks, whether or not
// the small ones sign enough fee to split the change.
func TestSmallPayoutsDoNotOccupyTheLargestCoin(t *testing.T) {
	needsRules3(t)
	for _, maxFee := range []string{"10000", "400"} {
		c, _, saver := lent(t)
		user := btcWallet(9)
		c.deposit(c.open(user), "btc", PurposeSupply, "1000000")
		for range MaxAccountOpen {
			c.accepts(user, c.payout(address.ActionWithdraw, "btc", "50001", payeeBTC(1), maxFee))
		}
		o := c.withdrawBTC(saver, "4000000")
		if c.rounds(2); c.state(o.ID) != Paid {
			t.Errorf("beside a Max fee of %s it is %s", maxFee, c.state(o.ID))
		}
		if c.rounds(10); c.s.Queue.len() != 0 {
			t.Errorf("%d payouts with a Max fee of %s are still queued", c.s.Queue.len(), maxFee)
		}
	}
}

func TestPayoutTakesTheSmallestCoinThatSuffices(t *testing.T) {
	needsRules3(t)
	c, _, w := lent(t)
	for _, sats := range []string{"60000", "200000", "5000000"} {
		c.deposit(accountOf(c, w), "btc", PurposeSupply, sats)
	}
	c.withdrawBTC(w, "100000")
	c.tick(1000)
	if tx := c.payment().Newest().Bitcoin; len(tx.Inputs) != 1 || tx.Inputs[0].Sats != 200_000 || len(tx.Outputs) != 2 {
		t.Errorf("%+v", tx)
	}
}

// Small payouts overlap, so that one of two coins is always in flight. A payout that needs both
// is passed by them for two hours at most.
func TestLargePayoutIsNotStarvedOfCoins(t *testing.T) {
	needsRules3(t)
	c, _, saver := lent(t)
	user := btcWallet(9)
	c.deposit(c.open(user), "btc", PurposeSupply, "100000000")
	c.deposit(accountOf(c, saver), "btc", PurposeSupply, "100000000")
	c.withdrawBTC(user, "60000")
	c.tick(1000)
	c.withdrawBTC(user, "60000")
	c.tick(1000)
	large := c.withdrawBTC(saver, "200000000").ID
	for range 8 {
		oldest := c.payments()[0]
		c.withdrawBTC(user, "60000")
		c.pay(oldest)
		c.later(core.HourMillis / 2)
		c.refreshFees()
		if c.tick(1000); c.state(large) != Queued {
			return
		}
	}
	t.Error("it is still queued after four hours")
}

// A borrow holds all the cash of a pool and is refunded after a day. Its interest is waived only
// if the cluster was the reason.
func TestInterestOfAnUnpaidBorrow(t *testing.T) {
	needsRules3(t)
	base, _, honest := lent(t)
	user := btcWallet(3)
	id := base.open(user)
	base.deposit(id, "btc", PurposeSupply, "1000000000")
	base.refresh()
	base.accepts(honest, base.borrowUSDT("30000000000"))
	base.settle()
	base.later(20 * 365 * core.DayMillis) // the treasury grows, so that it could bear the interest
	base.refreshFees()
	for name, tc := range map[string]struct {
		cause  func(c *cluster)
		waived bool
	}{
		"its Max fee is too low":  {func(c *cluster) { c.gas = func(GasAsk) uint64 { return 1_500_000 } }, false},
		"the token refuses it":    {func(c *cluster) { c.gas = func(GasAsk) uint64 { return 0 } }, false},
		"the asset is halted":     {func(c *cluster) { custodyOf(c.s).SetHalt("usdt.eth", "vote: test") }, true},
		"members do not estimate": {func(c *cluster) { c.estimating = true }, true},
		"it waits for a cap under version 3": {func(c *cluster) {
			c.s.Version = 3
			p := c.s.Pools.at("usdt.eth")
			p.Param.CapDay = n("1000000")
			c.s.Pools.put("usdt.eth", p)
			c.s.Buckets.put("usdt.eth", Buckets{Day: Drawn{Amount: n("1000000000")}, Millis: c.s.Millis})
		}, false},
	} {
		c := base.apart()
		out := c.s.NextOutflow
		c.accepts(user, c.borrowUSDT(c.s.Pools.at("usdt.eth").Cash.String()))
		tc.cause(c)
		c.tick(2000)
		c.later(core.DayMillis - 60_000)
		c.refreshFees()
		c.tick(60_000)
		if owes := c.s.Accounts.at(id).Indebted(); c.state(out) != Refunded || owes == tc.waived {
			t.Errorf("%s: the borrow is %s, interest is owed: %v", name, c.state(out), owes)
		}
	}
}

// fillQueue has an account queue withdrawals of 2 USDT until the asset's queue is full. It skips
// signatures and the limit for one account, which a stranger avoids with many accounts.
func (c *cluster) fillQueue(id AccountID, stall Stall) {
	x := &execution{s: c.s}
	for c.s.Queue.len() < MaxOpenOutflows {
		gross, code := lendingOf(c.s).Withdraw(id, "usdt.eth", n("2000000"), false)
		if code != OK {
			c.t.Fatal(code)
		}
		x.payouts().NewOutflow(Outflow{Kind: OutflowWithdraw, Account: id, Asset: "usdt.eth", Gross: gross, MaxFee: n("1000000"), To: payeeETH, Stall: stall})
	}
	c.s.Accounts.rw.Fold()
}

// A full queue keeps out only payouts of its own asset that are no larger than all in it, and
// nobody at all if it is full of payouts that cannot be planned.
func TestFullQueue(t *testing.T) {
	t.Parallel()
	needsRules3(t)
	base, stranger, w := lent(t)
	for stall, same := range map[Stall]Code{0: OutflowCap, StallTerms: OK} {
		c := base.apart()
		c.broken = true // Check after each command is slow
		c.fillQueue(accountOf(c, stranger), stall)
		oldest := c.s.Queue.keys()[0]
		if code := c.ask(w, c.payout(address.ActionBorrow, "usdt.eth", "2000000", payeeETH, "1000000")); code != same {
			t.Errorf("stall %d, a payout of the same size: %s", stall, code)
		}
		larger := c.s.NextOutflow
		c.accepts(w, c.borrowUSDT("1000000000"))
		if c.state(oldest) != Refunded || c.s.Queue.len() != MaxOpenOutflows {
			t.Errorf("stall %d: the oldest is %s, %d are queued", stall, c.state(oldest), c.s.Queue.len())
		}
		btc := c.withdrawBTC(w, "100000").ID
		if c.tick(1000); c.state(btc) != Planned || stall == StallTerms && c.state(larger) != Planned {
			t.Errorf("stall %d: bitcoin is %s, the larger payout is %s", stall, c.state(btc), c.state(larger))
		}
		if err := c.s.Check(); err != nil {
			t.Error(err)
		}
	}
}

// A payout that is cancelled before its plan costs nothing, so it numbers no address, and the
// state keeps only the newest of them.
func TestCancelledPayoutsLeaveNoTrace(t *testing.T) {
	needsRules3(t)
	c, lender, w := lent(t)
	first := c.withdrawBTC(w, "100000").ID
	c.accepts(w, address.Command{Action: address.ActionCancelOutflow, Outflow: first})
	if c.s.Mapped.len() != 0 {
		t.Error("a cancelled payout has numbered its address")
	}
	paid := c.withdrawBTC(w, "100000").ID
	if c.settle(); c.s.Outflows.at(paid).Mapped != 1 {
		t.Errorf("a paid one has the number %d", c.s.Outflows.at(paid).Mapped)
	}
	rows := c.s.Outflows.Len()
	c.fillQueue(accountOf(c, lender), 0)
	x := &execution{s: c.s}
	for _, id := range c.s.Queue.keys() {
		x.payouts().Refund(c.s.Outflows.at(id), fixed.Int{}, true)
	}
	if c.s.Outflows.has(first) || !c.s.Outflows.has(paid) || c.s.Outflows.Len() != rows+payouts.MaxUnplannedKept-1 || c.s.Check() != nil {
		t.Errorf("%d outflows are kept, %d before; %v", c.s.Outflows.Len(), rows, c.s.Check())
	}
}

// Sixteen payouts on Solana never land. Once they are being retried, they hold no slot.
func TestStuckNumberedPayoutsHoldUpNobody(t *testing.T) {
	needsRules3(t)
	c := onFourChains(t)
	stranger, w := ethWallet(7), ethWallet(8)
	c.supplied(stranger, "sol", "20000000000", markerFor+10_000)
	c.supplied(w, "sol", "20000000000", markerFor+10_000)
	c.supplied(w, "usdc.sol", "5000000000", markerFor+10_000)
	for range payouts.MaxSenderInFlight {
		c.withdraws(stranger, "sol", "10000000", payeeSOL, "4000000")
	}
	if o := c.withdraws(w, "usdc.sol", "1000000000", payeeSOL, "4000000"); o.State != Planned {
		t.Errorf("another asset of the chain is %s", o.State)
	}
	o := c.withdraws(w, "sol", "1000000000", payeeSOL, "4000000")
	if o.State != Queued {
		t.Fatalf("the seventeenth payout is %s", o.State)
	}
	if c.time(20_000); c.state(o.ID) != Planned {
		t.Errorf("after the first retry it is %s", c.state(o.ID))
	}
}

// A lender is past their quarter, and the buckets have room. A stranger with 9 USDT asks for
// withdrawals and cancels each before members have estimated it, which costs nothing.
func TestCancelledPayoutsStarveNoAccountPastItsQuarter(t *testing.T) {
	needsRules3(t)
	for _, attacked := range []bool{false, true} {
		c, ws := capped(t, 4)
		stranger := ethWallet(9)
		c.deposit(c.open(stranger), "usdt.eth", PurposeSupply, "10000000")
		c.leave(ws[0], 4_000)
		c.settle()
		c.later(2 * core.HourMillis)
		c.refreshFees()
		c.estimating = true // members answer a second after they are asked
		held := lendingOf(c.s).SuppliedIn(accountOf(c, stranger), "usdt.eth")
		honest, last := c.leave(ws[0], 1_500), uint64(0)
		for range 120 {
			if attacked {
				next := c.leave(stranger, 2, "1000000")
				if last != 0 {
					c.accepts(stranger, address.Command{Action: address.ActionCancelOutflow, Outflow: last})
				}
				last = next
			}
			for of, ask := range c.s.GasAsks() {
				if c.s.Millis >= ask.Millis+1000 {
					c.estimate(of, ask)
				}
			}
			c.tick(1000)
			if c.s.Millis%30_000 < 1000 {
				c.feeRate(Ethereum, gweiCore, gweiCore)
			}
		}
		if last != 0 {
			c.accepts(stranger, address.Command{Action: address.ActionCancelOutflow, Outflow: last})
		}
		if o := c.s.Outflows.at(honest); o.State == Queued {
			t.Errorf("attacked %v: after two minutes the older payout is %s, although the caps let it (%v); the stranger had %s and has %s",
				attacked, o.State, c.s.CapsLet(o), held, lendingOf(c.s).SuppliedIn(accountOf(c, stranger), "usdt.eth"))
		}
	}
}

// Sixty-four small payouts on Solana never land. They are all being retried.
func TestManyRetriedPayoutsHoldNoSlots(t *testing.T) {
	needsRules3(t)
	c := onFourChains(t)
	w := ethWallet(8)
	c.supplied(w, "usdc.sol", "5000000000", markerFor+10_000)
	for i := range 4 {
		c.supplied(ethWallet(20+i), "usdc.sol", "20000000", markerFor+10_000)
	}
	c.broken = true // Check after each command is slow
	for i := range 4 {
		for range MaxAccountOpen {
			c.withdraws(ethWallet(20+i), "usdc.sol", "1000000", payeeSOL, "500000")
		}
		c.time(35_000)
	}
	o := c.withdraws(w, "usdc.sol", "1000000000", payeeSOL, "4000000")
	c.time(300_000)
	retried := 0
	for _, b := range c.payments() {
		if b.Newest().K > 0 {
			retried++
		}
	}
	if c.state(o.ID) == Queued {
		t.Errorf("after five minutes the payout is still queued behind %d retried payouts of 1 USDC", retried)
	}
}

// splitPayout plans an honest payout from the only large coin, while a stranger's
// payouts are queued. The stranger then cancels them.
func splitPayout(t *testing.T, rate uint64, strangers int) (*cluster, Outflow) {
	c, _, w := lent(t, func(g *Genesis) { g.Chains[0].MaxRate = 200_000 })
	stranger := btcWallet(9)
	id := c.open(stranger)
	c.deposit(id, "btc", PurposeSupply, "2000000")
	c.withdrawBTC(stranger, "100000") // the stranger's own coin is in flight
	c.tick(1000)
	c.feeRate(Bitcoin, rate, 0)
	honest := c.s.NextOutflow
	c.accepts(w, c.payout(address.ActionWithdraw, "btc", "4000000", payeeBTC(1), "50000"))
	for range strangers {
		c.accepts(stranger, c.payout(address.ActionWithdraw, "btc", "60000", payeeBTC(2), "20000"))
	}
	c.tick(1000)
	for i := range uint64(strangers) {
		c.accepts(stranger, address.Command{Action: address.ActionCancelOutflow, Outflow: honest + 1 + i})
	}
	if c.state(honest) != Planned {
		t.Fatalf("the payout is %s", c.state(honest))
	}
	return c, c.s.Outflows.at(honest)
}

func TestSplittingChangeCostsAtMostThreeOutputs(t *testing.T) {
	needsRules3(t)
	_, alone := splitPayout(t, 20_000, 0)
	if _, o := splitPayout(t, 20_000, 15); o.Fee != must(fixed.Add(alone.Fee, fixed.New(3*31*20))) { // 31 vB each at 20 sat/vB
		t.Errorf("fifteen waiting payouts raised another's fee from %s to %s sat", alone.Fee, o.Fee)
	}
}

// The rate rises from 56 to 80 sat/vB, and the chain's limit is 200.
func TestSplitPayoutCanBeBumped(t *testing.T) {
	needsRules3(t)
	for _, strangers := range []int{0, 15} {
		c, o := splitPayout(t, 56_000, strangers)
		c.mine(Bitcoin, payouts.FirstBumpBlocks)
		c.feeRate(Bitcoin, 80_000, 0)
		c.tick(1000)
		if b := c.s.Batches.at(o.Batch); b.Newest().Bitcoin.Rate < 80_000 {
			t.Errorf("with %d outputs it stays at %d sat/kvB; stuck at the cap: %v", len(b.Newest().Bitcoin.Outputs), b.Newest().Bitcoin.Rate, b.Stuck != 0)
		}
	}
}

// A borrower holds all the cash of a pool with a payee that passes every estimate and takes no
// payment. Each plan expires, and the fourth expiry refunds the borrow.
func TestExpiredBorrowPaysInterest(t *testing.T) {
	needsRules3(t)
	c := onFourChains(t)
	lender, user := ethWallet(8), btcWallet(3)
	c.supplied(lender, "usdc.sol", "100000000000", markerFor+10_000)
	id := c.open(user)
	c.deposit(id, "btc", PurposeSupply, "1000000000")
	c.time(15_000)
	g := c.s.Grammar()
	borrow := func(w wallet, units string) uint64 {
		out := c.s.NextOutflow
		c.accepts(w, address.Command{
			Action: address.ActionBorrow, Pool: "usdc.sol", Amount: g.Amount("usdc.sol", units), MaxFee: g.Amount("usdc.sol", "4000000"),
			To: must(address.SplitCAIP10(solCAIP2 + ":" + payeeSOL)),
		})
		c.time(1000)
		return out
	}
	borrow(btcWallet(2), "10000000000")
	c.lands(c.payment(), markerFor+10_000)
	c.later(365 * core.DayMillis) // the treasury grows, so that it can bear the interest
	c.time(30_000)
	out := borrow(user, c.s.Pools.at("usdc.sol").Cash.String())
	treasury := c.s.Pools.at("usdc.sol").TreasuryShares
	for range payouts.MaxReverts + 1 {
		c.later(600_000)
		c.time(20_000)
		b := c.payment()
		c.some(3, KindFinal, FinalFact{Batch: b.ID, Body: b.Newest().Body, Outcome: OutcomeExpired, Fee: fixed.Int{}})
		c.time(1000)
	}
	if c.state(out) != Refunded {
		t.Fatalf("the borrow is %s", c.state(out))
	}
	if !c.s.Accounts.at(id).Indebted() {
		t.Errorf("the pool's cash was held for 40 minutes and no interest is owed; treasury shares went from %s to %s", treasury, c.s.Pools.at("usdc.sol").TreasuryShares)
	}
}

// A gift of a second asset must not turn an outage of the collateral's price into the borrower's fault.
func TestPayoutKeepsItsRankDuringAPriceOutage(t *testing.T) {
	x, w := onFourChains(t), btcWallet(3)
	c := x.cluster
	c.deposit(c.open(w), "btc", PurposeSupply, "100000000")
	x.supplied(w, "usdc.sol", "20000000", markerFor+10_000)
	x.time(15_000)
	c.refreshFees()
	out := c.s.NextOutflow
	c.accepts(w, c.borrowUSDT("20000000000"))

	price := c.s.Prices.at("btc")
	price.Millis = 1
	c.s.Prices.put("btc", price)
	c.tick(1000)
	if o := c.s.Outflows.at(out); o.State != Queued || o.Stall == StallTerms {
		t.Errorf("the borrow is %s with stall %d", o.State, o.Stall)
	}
}
