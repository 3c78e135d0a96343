package payouts_test

import (
	"cmp"
	"testing"

	"github.com/coffer-network/coffer/internal/series"
	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// capsOnly limits the USDT pool to fixed amounts per hour and day, by floors above a tiny share.
func capsOnly(hour, day uint64) func(*Genesis) {
	return func(g *Genesis) {
		for i := range g.Pools {
			if p := &g.Pools[i]; p.Asset == USDTPool {
				p.CapHourBps, p.CapDayBps, p.CapHourFloor, p.CapDayFloor = 1, 1, fixed.New(hour*1e6), fixed.New(day*1e6)
			}
		}
	}
}

func TestModelPaysAnOrdinaryLoanWithoutWaiting(t *testing.T) {
	m := NewMarket(t)
	m.User(USDTPool, 30_000)
	u := m.User("btc", 1)
	m.Run(80 * MarketMinute)
	loan := m.Take(u, address.ActionBorrow, USDTPool, 20_000)
	if at := m.State.ExpectedAfterCaps(At(&m.State.Outflows, loan)); at != 0 || !m.PaidWithin(20*MarketMinute, loan) {
		t.Errorf("the loan is %s after 20 minutes, and was expected to wait until %d", m.StateOf(loan), at)
	}
}

// Twenty lenders leave a pool of 100,000 USDT, of which 20,000 are idle.
func TestModelPaysIdleCashInABankRun(t *testing.T) {
	series.LongTest(t, "simulates several days")
	t.Parallel()
	m := NewMarket(t)
	var lenders []MarketUser
	for range 20 {
		lenders = append(lenders, m.User(USDTPool, 5_000))
	}
	bystander, borrower := m.User(USDTPool, 101), m.User("btc", 1.9)
	m.Run(80 * MarketMinute)
	for range 4 { // The run begins when these have just emptied the buckets.
		if !m.PaidWithin(MarketDay, m.Take(borrower, address.ActionBorrow, USDTPool, 20_000)) {
			t.Fatal("setup: the loan is not paid")
		}
	}
	idle := m.Coins(USDTPool, At(&m.State.Pools, USDTPool).Cash) - 101
	var run []uint64
	for _, u := range lenders[:4] {
		run = append(run, m.Take(u, address.ActionWithdraw, USDTPool, min(idle/4, 4_990)))
	}
	m.Run(MarketMinute)
	if small := m.Take(bystander, address.ActionWithdraw, USDTPool, 100); m.StateOf(run[3]) != Queued || !m.PaidWithin(MarketHour, small) {
		t.Errorf("the bystander's payout is %s, and the run's last one %s", m.StateOf(small), m.StateOf(run[3]))
	}
	if !m.PaidWithin(MarketDay-MarketHour, run[3]) {
		t.Errorf("after a day, the last of %.0f idle USDT is %s", idle, m.StateOf(run[3]))
	}
}

func TestSmallPayoutPassesAnAccountThatExhaustedTheBuckets(t *testing.T) {
	m := NewMarket(t)
	whale, bystander := m.User(USDTPool, 190_000), m.Funded(USDTPool, 5_000)
	hour, _ := m.State.Capacities(USDTPool)
	for range 3 {
		m.Take(whale, address.ActionWithdraw, USDTPool, m.Coins(USDTPool, hour))
	}
	m.Run(MarketMinute)
	for _, coins := range []float64{100, 1_000} { // The second is too large to pass a payout that keeps its place.
		if small := m.Take(bystander, address.ActionWithdraw, USDTPool, coins); !m.PaidWithin(MarketHour, small) {
			t.Errorf("%g USDT are %s after an hour", coins, m.StateOf(small))
		}
	}
}

// A large payout waits far beyond QueueSeconds, while small ones never stop coming.
func TestPayoutThatWaitsForACapIsPaidWhenExpected(t *testing.T) {
	t.Parallel()
	for name, streams := range map[string]bool{"alone": false, "with small payouts passing": true} {
		t.Run(name, func(t *testing.T) {
			m := NewMarket(t, capsOnly(48_000, 48_000), func(g *Genesis) { g.Params.QueueSeconds = 3_600 })
			first, second, cheap, crowd := m.User(USDTPool, 50_000), m.User(USDTPool, 50_000), m.User(USDTPool, 50_000), m.Funded(USDTPool, 40_000)
			m.Take(first, address.ActionWithdraw, USDTPool, 48_000)
			large := m.Take(second, address.ActionWithdraw, USDTPool, 6_000)
			began, expected := m.State.Millis, m.State.ExpectedAfterCaps(At(&m.State.Outflows, large))
			if minutes := (expected - began) / 60_000; minutes != 180 {
				t.Fatalf("6,000 USDT at 2,000 an hour are expected after %d minutes", minutes)
			}

			// This one would not be paid without a cap either, so it is refunded as ever.
			tooCheap := m.Payout(address.ActionWithdraw, USDTPool, 6_000)
			fee, _, _ := m.State.Quote(USDTPool, PayeeETH, fixed.Int{})
			tooCheap.MaxFee = m.State.Grammar().Amount(USDTPool, fee.String())
			m.Ok(m.Request(cheap, tooCheap))
			m.Gwei = 8

			m.Until(5*MarketHour, func() bool {
				if streams && m.Round%MarketMinute == 0 {
					m.Request(crowd, m.Payout(address.ActionWithdraw, USDTPool, 100))
				}
				return m.StateOf(large) != Queued
			})
			latest := map[bool]uint64{false: 182, true: 180*4/3 + 20}[streams]
			if minutes := (m.State.Millis - began) / 60_000; m.StateOf(large) != Planned || minutes < 180 || minutes > latest || streams && minutes < 190 {
				t.Errorf("it is %s after %d minutes", m.StateOf(large), minutes)
			}
			if m.StateOf(large+1) != Refunded {
				t.Errorf("the payout with too low a Max fee is %s", m.StateOf(large+1))
			}
		})
	}
}

func TestFloorsYieldToLimitsAndFallAtOnce(t *testing.T) {
	c, _, _ := Lent(t, ShortDelays, capsOnly(20_000, 40_000))
	want := func(when string, hour, day uint64) {
		t.Helper()
		if h, d := c.State.Capacities(USDTPool); h != fixed.New(hour*1e6) || d != fixed.New(day*1e6) {
			t.Errorf("%s: %s an hour and %s a day, want %d and %d USDT", when, h, d, hour, day)
		}
	}
	want("at first", 20_000, 40_000)
	c.Carried(SetProposal(USDTPool, "cap_hour_floor", "30000000000"))
	want("before the delay of a higher floor", 20_000, 40_000)
	c.Tick(c.State.Params.SetSeconds*1000 + 1_000)
	want("after it", 30_000, 40_000)

	quarantined := c.State.View()
	CommitteeOf(quarantined).Quarantine.Put(c.State.Epoch().Members[0].ID.String(), c.State.Millis+1_000)
	if hour, day := quarantined.Capacities(USDTPool); hour != fixed.New(7_500e6) || day != fixed.New(10_000e6) {
		t.Errorf("during a quarantine: %s an hour and %s a day", hour, day)
	}

	c.Carried(SetProposal(USDTPool, "cap_day", "25000000000"))
	want("with a daily limit", 25_000, 25_000)
	c.Carried(SetProposal(USDTPool, "cap_hour_floor", "1000000000"))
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
			c, _, _ := Lent(t, defaultCaps, func(g *Genesis) { g.Params.LoanWindowSeconds = 60 })
			w := BTCWallet(50)
			if code := c.Run(Command{Intent: w.Sign(c.LoanText(w, 0, func(a *address.Command) {
				a.Collateral, a.Amount = c.State.Grammar().Amount("btc", "12000000"), c.State.Grammar().Amount(USDTPool, "1000000000")
			}))}); code != OK {
				t.Fatalf("Open loan: %s", code)
			}
			id := LoanOf(c, w, 0)
			c.RunFor(120)
			c.Deposit(id, "btc", PurposeSupply, "12000000")
			parts, canceled := map[uint64]bool{}, uint64(0)
			for range 40 {
				if part := max(c.Loan(id).Part, c.Loan(id).Return.Collateral.Outflow); part != 0 {
					if parts[part] = true; cancels && c.StateOf(part) == Queued {
						canceled = cmp.Or(canceled, part)
						c.Accepts(w, address.Command{Action: address.ActionCancelOutflow, Outflow: part}, func(a *address.Command) {
							a.Account, a.Nonce = address.LoanID(c.State.ClusterName(), w.ID, 0), At(&c.State.Accounts, id).Nonce
						})
					}
				}
				c.RunFor(300)
				c.Settle()
			}
			want := LoanReturned
			if cancels && c.State.Has(core.PersistentReturns) {
				want = LoanOver // The return is repeated after a day.
			}
			if l, left := c.Loan(id), c.HoldsBTC(id); l.Phase != want || left.IsZero() == cancels || len(parts) == 0 || cancels && canceled != c.State.NextOutflow-1 {
				t.Errorf("the loan is %s (%s) with %s sat, after %d parts", l.Phase, l.Code, left, len(parts))
			}
		})
	}
}

func TestCanceledPayoutsDoNotExceedTheSupplyCap(t *testing.T) {
	t.Run("withdrawals", func(t *testing.T) {
		c, _, w := Lent(t, defaultCaps, func(g *Genesis) { g.Pools[0].SupplyCap = Num("100000000") })
		id := AccountOf(c, w)
		var open []uint64
		for range 16 {
			open = append(open, c.WithdrawBTC(w, "5000000").ID)
		}
		c.Deposit(id, "btc", PurposeSupply, "80000000")
		for _, o := range open {
			c.Ask(w, address.Command{Action: address.ActionCancelOutflow, Outflow: o})
		}
		if supplied := LendingOf(c.State).SuppliedIn(id, "btc"); Num("100000000").Less(supplied) {
			t.Errorf("the account supplies %s sat, and the cap is 1 BTC", supplied)
		}
	})
	t.Run("a borrow that was repaid", func(t *testing.T) {
		c, lender, _ := Lent(t, func(g *Genesis) { g.Pools[0].SupplyCap = Num("100000000") })
		id, loan := AccountOf(c, lender), c.State.NextOutflow
		c.Accepts(lender, c.Payout(address.ActionBorrow, "btc", "50000000", PayeeBTC(1), "10000"))
		c.All(KindInflow, c.InflowTo(id, "btc", PurposeRepay, "50000000"))
		c.Accepts(lender, address.Command{Action: address.ActionCancelOutflow, Outflow: loan})
		if supplied, aside := LendingOf(c.State).SuppliedIn(id, "btc"), At(&c.State.Suspense, id+"/btc").Amount; !supplied.IsZero() || aside != Num("50000000") {
			t.Errorf("the account supplies %s sat, and has %s in suspense", supplied, aside)
		}
	})
}

// The Max fee covers what the payout is charged one and a half times, at all times.
func TestPayoutThatWaitsOnlyForACapIsNotRefunded(t *testing.T) {
	m := NewMarket(t, capsOnly(50_000, 50_000), func(g *Genesis) { g.Params.QueueSeconds = 3_600 })
	first, second := m.User(USDTPool, 51_000), m.Funded(USDTPool, 10_000)
	m.Take(first, address.ActionWithdraw, USDTPool, 50_000)
	charged, _, _ := m.State.QuoteGas(USDTPool, TokenTransferGas+TokenTransferGas/64)
	cmd := m.Payout(address.ActionWithdraw, USDTPool, 3_000)
	maxFee := Must(fixed.Add(charged, charged))
	cmd.MaxFee = m.State.Grammar().Amount(USDTPool, maxFee.String())
	m.Ok(m.Request(second, cmd))
	id := m.State.NextOutflow - 1
	m.Gwei = 1.2
	m.Run(50 * MarketMinute)
	wait := m.State.WaitsForPlan(At(&m.State.Outflows, id))
	charged, _, _ = m.State.QuoteGas(USDTPool, TokenTransferGas+TokenTransferGas/64)
	if !m.PaidWithin(MarketHour, id) {
		t.Errorf("the payout is %s; its Max fee is %s, its fee %s, and apart from the cap it waited for %s", m.StateOf(id), maxFee, charged, wait.Code)
	}
}

// One account exhausts the buckets, a large payout waits for them, and the first account keeps
// requesting the smallest payout. Those must not take each part of the passing allowance as it comes free.
func TestAccountBeyondItsQuarterLeavesTheAllowanceToABystander(t *testing.T) {
	m := NewMarket(t)
	m.Gwei = 0.08
	whale, large, bystander := m.User(USDTPool, 100_000), m.User(USDTPool, 60_000), m.Funded(USDTPool, 1_000)
	m.Run(MarketMinute)
	m.Take(whale, address.ActionWithdraw, USDTPool, 60_000)
	m.Run(MarketMinute)
	m.Take(large, address.ActionWithdraw, USDTPool, 50_000)
	drip := func() { m.Request(whale, m.Payout(address.ActionWithdraw, USDTPool, 50)) }
	m.Until(30*MarketMinute, func() bool { drip(); return false })
	id, start := m.Take(bystander, address.ActionWithdraw, USDTPool, 100), m.Round
	expected := m.State.ExpectedAfterCaps(At(&m.State.Outflows, id))
	m.Until(8*MarketHour, func() bool { drip(); return m.StateOf(id) == Paid })
	if m.Round-start > MarketHour {
		t.Errorf("after %d minutes the bystander's 100 USDT are %s; the expected time was %d (0: at once)", (m.Round-start)/MarketMinute, m.StateOf(id), expected)
	}
}
