package ledger

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

const usdtPool = "usdt.eth"

// capsOnly limits the USDT pool to fixed amounts per hour and day, by floors above a tiny share.
func capsOnly(hour, day uint64) func(*Genesis) {
	return func(g *Genesis) {
		for i := range g.Pools {
			if p := &g.Pools[i]; p.Asset == usdtPool {
				p.CapHourBps, p.CapDayBps, p.CapHourFloor, p.CapDayFloor = 1, 1, fixed.New(hour*1e6), fixed.New(day*1e6)
			}
		}
	}
}

func shortDelays(g *Genesis) { g.Params.SetSeconds = 60 }

func TestModelPaysAnOrdinaryLoanWithoutWaiting(t *testing.T) {
	m := newMarket(t)
	m.user(usdtPool, 30_000)
	u := m.user("btc", 1)
	m.run(80 * marketMinute)
	loan := m.take(u, address.ActionBorrow, usdtPool, 20_000)
	if at := m.s.ExpectedAfterCaps(m.s.Outflows.at(loan)); at != 0 || !m.paidWithin(20*marketMinute, loan) {
		t.Errorf("the loan is %s after 20 minutes, and was expected to wait until %d", m.state(loan), at)
	}
}

// Twenty lenders leave a pool of 100,000 USDT, of which 20,000 are idle.
func TestModelPaysIdleCashInABankRun(t *testing.T) {
	t.Parallel()
	m := newMarket(t)
	var lenders []marketUser
	for range 20 {
		lenders = append(lenders, m.user(usdtPool, 5_000))
	}
	bystander, borrower := m.user(usdtPool, 101), m.user("btc", 1.9)
	m.run(80 * marketMinute)
	for range 4 { // The run begins when these have just emptied the buckets.
		if !m.paidWithin(marketDay, m.take(borrower, address.ActionBorrow, usdtPool, 20_000)) {
			t.Fatal("setup: the loan is not paid")
		}
	}
	idle := m.coins(usdtPool, m.s.Pools.at(usdtPool).Cash) - 101
	var run []uint64
	for _, u := range lenders[:4] {
		run = append(run, m.take(u, address.ActionWithdraw, usdtPool, min(idle/4, 4_990)))
	}
	m.run(marketMinute)
	if small := m.take(bystander, address.ActionWithdraw, usdtPool, 100); m.state(run[3]) != Queued || !m.paidWithin(marketHour, small) {
		t.Errorf("the bystander's payout is %s, and the run's last one %s", m.state(small), m.state(run[3]))
	}
	if !m.paidWithin(marketDay-marketHour, run[3]) {
		t.Errorf("after a day, the last of %.0f idle USDT is %s", idle, m.state(run[3]))
	}
}

func TestSmallPayoutPassesAnAccountThatExhaustedTheBuckets(t *testing.T) {
	m := newMarket(t)
	whale, bystander := m.user(usdtPool, 190_000), m.funded(usdtPool, 5_000)
	hour, _ := m.s.Capacities(usdtPool)
	for range 3 {
		m.take(whale, address.ActionWithdraw, usdtPool, m.coins(usdtPool, hour))
	}
	m.run(marketMinute)
	for _, coins := range []float64{100, 1_000} { // The second is too large to pass a payout that keeps its place.
		if small := m.take(bystander, address.ActionWithdraw, usdtPool, coins); !m.paidWithin(marketHour, small) {
			t.Errorf("%g USDT are %s after an hour", coins, m.state(small))
		}
	}
}

// A large payout waits far beyond QueueSeconds, while small ones never stop coming.
func TestPayoutThatWaitsForACapIsPaidWhenExpected(t *testing.T) {
	t.Parallel()
	for name, streams := range map[string]bool{"alone": false, "with small payouts passing": true} {
		t.Run(name, func(t *testing.T) {
			m := newMarket(t, capsOnly(48_000, 48_000), func(g *Genesis) { g.Params.QueueSeconds = 3_600 })
			first, second, cheap, crowd := m.user(usdtPool, 50_000), m.user(usdtPool, 50_000), m.user(usdtPool, 50_000), m.funded(usdtPool, 40_000)
			m.take(first, address.ActionWithdraw, usdtPool, 48_000)
			large := m.take(second, address.ActionWithdraw, usdtPool, 6_000)
			began, expected := m.s.Millis, m.s.ExpectedAfterCaps(m.s.Outflows.at(large))
			if minutes := (expected - began) / 60_000; minutes != 180 {
				t.Fatalf("6,000 USDT at 2,000 an hour are expected after %d minutes", minutes)
			}

			// This one would not be paid without a cap either, so it is refunded as ever.
			tooCheap := m.payout(address.ActionWithdraw, usdtPool, 6_000)
			fee, _, _ := m.s.Quote(usdtPool, payeeETH, fixed.Int{})
			tooCheap.MaxFee = m.s.Grammar().Amount(usdtPool, fee.String())
			m.ok(m.request(cheap, tooCheap))
			m.gwei = 8

			m.until(5*marketHour, func() bool {
				if streams && m.round%marketMinute == 0 {
					m.request(crowd, m.payout(address.ActionWithdraw, usdtPool, 100))
				}
				return m.state(large) != Queued
			})
			latest := map[bool]uint64{false: 182, true: 180*4/3 + 20}[streams]
			if minutes := (m.s.Millis - began) / 60_000; m.state(large) != Planned || minutes < 180 || minutes > latest || streams && minutes < 190 {
				t.Errorf("it is %s after %d minutes", m.state(large), minutes)
			}
			if m.state(large+1) != Refunded {
				t.Errorf("the payout with too low a Max fee is %s", m.state(large+1))
			}
		})
	}
}

func TestFloorsYieldToLimitsAndFallAtOnce(t *testing.T) {
	c, _, _ := lent(t, shortDelays, capsOnly(20_000, 40_000))
	want := func(when string, hour, day uint64) {
		t.Helper()
		if h, d := c.s.Capacities(usdtPool); h != fixed.New(hour*1e6) || d != fixed.New(day*1e6) {
			t.Errorf("%s: %s an hour and %s a day, want %d and %d USDT", when, h, d, hour, day)
		}
	}
	want("at first", 20_000, 40_000)
	c.carried(setting1(usdtPool, "cap_hour_floor", "30000000000"))
	want("before the delay of a higher floor", 20_000, 40_000)
	c.tick(c.s.Params.SetSeconds*1000 + 1_000)
	want("after it", 30_000, 40_000)

	quarantined := c.s.View()
	quarantined.Quarantine.put(c.s.Epoch().Members[0].ID.String(), c.s.Millis+1_000)
	if hour, day := quarantined.Capacities(usdtPool); hour != fixed.New(7_500e6) || day != fixed.New(10_000e6) {
		t.Errorf("during a quarantine: %s an hour and %s a day", hour, day)
	}

	c.carried(setting1(usdtPool, "cap_day", "25000000000"))
	want("with a daily limit", 25_000, 25_000)
	c.carried(setting1(usdtPool, "cap_hour_floor", "1000000000"))
	want("with a lower floor", 1_000, 25_000)
}

func defaultCaps(g *Genesis) {
	for i := range g.Pools {
		g.Pools[i].CapHourBps, g.Pools[i].CapDayBps = DefaultCapHourBps, DefaultCapDayBps
	}
}

// The pool holds 1 BTC, so the hourly cap is far below this loan's collateral.
func TestExpiredLoanReturnsCollateralInParts(t *testing.T) {
	for name, cancels := range map[string]bool{"all parts": false, "none after a canceled one": true} {
		t.Run(name, func(t *testing.T) {
			c, _, _ := lent(t, defaultCaps, func(g *Genesis) { g.Params.LoanWindowSeconds = 60 })
			w := btcWallet(50)
			if code := c.run(Command{Intent: w.sign(c.loanText(w, 0, func(a *address.Command) {
				a.Collateral, a.Amount = c.s.Grammar().Amount("btc", "12000000"), c.s.Grammar().Amount(usdtPool, "1000000000")
			}))}); code != OK {
				t.Fatalf("Open loan: %s", code)
			}
			id := loanOf(c, w, 0)
			c.runFor(120)
			c.deposit(id, "btc", PurposeSupply, "12000000")
			parts := map[uint64]bool{}
			for range 40 {
				if part := c.loan(id).Part; part != 0 {
					if parts[part] = true; cancels && c.state(part) == Queued {
						c.accepts(w, address.Command{Action: address.ActionCancelOutflow, Outflow: part}, func(a *address.Command) {
							a.Account, a.Nonce = address.LoanID(c.s.ClusterName(), w.id, 0), c.s.Accounts.at(id).Nonce
						})
					}
				}
				c.runFor(300)
				c.settle()
			}
			if l, left := c.loan(id), c.holdsBTC(id); l.Phase != LoanReturned || left.IsZero() == cancels || len(parts) == 0 || cancels && len(parts) > 1 {
				t.Errorf("the loan is %s (%s) with %s sat, after %d parts", l.Phase, l.Code, left, len(parts))
			}
		})
	}
}

func TestCanceledPayoutsDoNotExceedTheSupplyCap(t *testing.T) {
	t.Run("withdrawals", func(t *testing.T) {
		c, _, w := lent(t, defaultCaps, func(g *Genesis) { g.Pools[0].SupplyCap = n("100000000") })
		id := accountOf(c, w)
		var open []uint64
		for range 16 {
			open = append(open, c.withdrawBTC(w, "5000000").ID)
		}
		c.deposit(id, "btc", PurposeSupply, "80000000")
		for _, o := range open {
			c.ask(w, address.Command{Action: address.ActionCancelOutflow, Outflow: o})
		}
		if supplied := lendingOf(c.s).SuppliedIn(id, "btc"); n("100000000").Less(supplied) {
			t.Errorf("the account supplies %s sat, and the cap is 1 BTC", supplied)
		}
	})
	t.Run("a borrow that was repaid", func(t *testing.T) {
		c, lender, _ := lent(t, func(g *Genesis) { g.Pools[0].SupplyCap = n("100000000") })
		id, loan := accountOf(c, lender), c.s.NextOutflow
		c.accepts(lender, c.payout(address.ActionBorrow, "btc", "50000000", payeeBTC(1), "10000"))
		c.all(KindInflow, c.inflowTo(id, "btc", PurposeRepay, "50000000"))
		c.accepts(lender, address.Command{Action: address.ActionCancelOutflow, Outflow: loan})
		if supplied, aside := lendingOf(c.s).SuppliedIn(id, "btc"), c.s.Suspense.at(id+"/btc").Amount; !supplied.IsZero() || aside != n("50000000") {
			t.Errorf("the account supplies %s sat, and has %s in suspense", supplied, aside)
		}
	})
}

// The Max fee covers what the payout is charged one and a half times, at all times.
func TestPayoutThatWaitsOnlyForACapIsNotRefunded(t *testing.T) {
	m := newMarket(t, capsOnly(50_000, 50_000), func(g *Genesis) { g.Params.QueueSeconds = 3_600 })
	first, second := m.user(usdtPool, 51_000), m.funded(usdtPool, 10_000)
	m.take(first, address.ActionWithdraw, usdtPool, 50_000)
	charged, _, _ := m.s.QuoteGas(usdtPool, tokenTransferGas+tokenTransferGas/64)
	cmd := m.payout(address.ActionWithdraw, usdtPool, 3_000)
	maxFee := must(fixed.Add(charged, charged))
	cmd.MaxFee = m.s.Grammar().Amount(usdtPool, maxFee.String())
	m.ok(m.request(second, cmd))
	id := m.s.NextOutflow - 1
	m.gwei = 1.2
	m.run(50 * marketMinute)
	wait := m.s.WaitsForPlan(m.s.Outflows.at(id))
	charged, _, _ = m.s.QuoteGas(usdtPool, tokenTransferGas+tokenTransferGas/64)
	if !m.paidWithin(marketHour, id) {
		t.Errorf("the payout is %s; its Max fee is %s, its fee %s, and apart from the cap it waited for %s", m.state(id), maxFee, charged, wait.Code)
	}
}

// One account exhausts the buckets, a large payout waits for them, and the first account keeps
// requesting the smallest payout. Those must not take each part of the passing allowance as it comes free.
func TestAccountBeyondItsQuarterLeavesTheAllowanceToABystander(t *testing.T) {
	m := newMarket(t)
	m.gwei = 0.08
	whale, large, bystander := m.user(usdtPool, 100_000), m.user(usdtPool, 60_000), m.funded(usdtPool, 1_000)
	m.run(marketMinute)
	m.take(whale, address.ActionWithdraw, usdtPool, 60_000)
	m.run(marketMinute)
	m.take(large, address.ActionWithdraw, usdtPool, 50_000)
	drip := func() { m.request(whale, m.payout(address.ActionWithdraw, usdtPool, 50)) }
	m.until(30*marketMinute, func() bool { drip(); return false })
	id, start := m.take(bystander, address.ActionWithdraw, usdtPool, 100), m.round
	expected := m.s.ExpectedAfterCaps(m.s.Outflows.at(id))
	m.until(8*marketHour, func() bool { drip(); return m.state(id) == Paid })
	if m.round-start > marketHour {
		t.Errorf("after %d minutes the bystander's 100 USDT are %s; the expected time was %d (0: at once)", (m.round-start)/marketMinute, m.state(id), expected)
	}
}
