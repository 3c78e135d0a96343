package ledger

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// explainedLiquidation returns the record of the last command, which must follow from its facts.
func (c *cluster) explainedLiquidation() LiquidationRecord {
	c.t.Helper()
	e, _ := c.event(EventLiquidated)
	r, err := ParseLiquidation(e.Note)
	if err == nil {
		_, err = ExplainLiquidation(r)
	}
	if err != nil {
		c.t.Fatal(err)
	}
	return r
}

// withICP has a borrower of 37,000 USDT on 1 BTC who also supplies ICP at 5 USD. The price
// of ICP has stopped, and that of BTC is fresh and confirmed.
func withICP(t *testing.T, version uint64, icp, btcPrice string) (c numbered, lender, borrower wallet) {
	t.Helper()
	c, lender, borrower = onFourChains(t), ethWallet(1), btcWallet(2)
	c.supplied(borrower, "icp", icp, icpFee)
	c.accepts(borrower, c.borrowUSDT("37000000000"))
	c.settle()
	c.s.Version = version
	c.later(900_000)
	for range 7 {
		c.prices(btcPrice, "250000000000", "100000000")
	}
	c.refreshFees()
	return c, lender, borrower
}

func TestUnreliableDustDoesNotPreventLiquidation(t *testing.T) {
	for name, tc := range map[string]struct {
		spoil  func(*State)
		before Code // under rules 2
	}{
		"stale":        {func(*State) {}, PriceStale},
		"never priced": {func(s *State) { s.Prices.delete("icp") }, PriceStale},
		"suspect": {func(s *State) {
			p := s.Prices.at("icp")
			p.Millis, p.Suspect, p.JumpMillis, p.SusLow, p.SusHigh = s.Millis, s.Millis, s.Millis, p.Low, p.High
			s.Prices.put("icp", p)
		}, PriceSuspect},
	} {
		for version, want := range map[uint64]Code{2: tc.before, 3: OK} {
			c, lender, borrower := withICP(t, version, "200000", "3000000000000")
			tc.spoil(c.s)
			c.s.Dips.delete(accountOf(c.cluster, borrower))
			c.beat()
			risks := c.s.AtRisk("", 10)
			if code := c.ask(lender, c.liquidate(borrower, "max", "", "0")); code != want {
				t.Fatalf("%s, rules %d: %s, want %s", name, version, code, want)
			}
			if want != OK {
				continue
			}
			if len(risks) != 1 || risks[0].Code != OK {
				t.Errorf("%s: liquidators were shown %+v", name, risks)
			}
			if r := c.explainedLiquidation(); len(r.BadDebt) != 1 {
				t.Errorf("%s: the dust prevented the write-off", name)
			}
		}
	}
}

func TestStaleCollateralThatCouldDecideDelaysLiquidation(t *testing.T) {
	// 2,000 ICP were worth 10,000 USD. At twice that, the borrower would be above HF 1.
	c, lender, borrower := withICP(t, NewestRules, "200000000000", "3000000000000")
	if risks := c.s.AtRisk("", 10); len(risks) != 1 || risks[0].Code != PriceStale {
		t.Errorf("liquidators are shown %+v", risks)
	}
	if code := c.ask(lender, c.liquidate(borrower, "max", "", "0")); code != PriceStale {
		t.Errorf("a liquidation: %s", code)
	}

	c, lender, borrower = withICP(t, NewestRules, "200000", "3000000000000")
	seizeICP := c.liquidate(borrower, "max", "", "0")
	seizeICP.CollateralPool, seizeICP.MaxFee = "icp", c.s.Grammar().Amount("icp", "0")
	if code := c.ask(lender, seizeICP); code != PriceStale {
		t.Errorf("seizing collateral at a stale price: %s", code)
	}
}

// Anybody can send the dust, so it must not stop the account's own requests either.
func TestStaleSupplyCountsAsNothingInGates(t *testing.T) {
	for version, want := range map[uint64]Code{2: PriceStale, 3: OK} {
		c, _, borrower := withICP(t, version, "200000000000", "5000000000000")
		if code := c.ask(borrower, c.payout(address.ActionWithdraw, "btc", "100000", payeeBTC(1), "20000")); code != want {
			t.Errorf("rules %d: a withdrawal that the BTC allows: %s, want %s", version, code, want)
		}
		if code := c.ask(borrower, c.borrowUSDT("100000000")); code != want {
			t.Errorf("rules %d: a loan that the BTC covers: %s, want %s", version, code, want)
		}
		if code := c.ask(borrower, c.borrowUSDT("1000000000")); code != PriceStale {
			t.Errorf("rules %d: a loan that needs the ICP: %s", version, code)
		}
	}
}

func TestUnpricedDustLeavesClaimsComputable(t *testing.T) {
	c, _, _ := withICP(t, 2, "200000", "5000000000000")
	c.s.Prices.delete("icp")
	if claims, err := c.s.Claims(); err != nil || len(claims) != 2 {
		t.Errorf("claims of the lender and the borrower: %+v, %v", claims, err)
	}
}

// The liquidator owes nothing. A stranger sent it 0.002 ICP, whose price has stopped since.
func TestStaleDustDoesNotHoldUpLiquidatorsPayouts(t *testing.T) {
	for _, dust := range []bool{false, true} {
		c, liquidator, borrower := onFourChains(t), ethWallet(1), btcWallet(2)
		if dust {
			c.sendICP(accountOf(c.cluster, liquidator), "200000")
		}
		c.accepts(borrower, c.borrowUSDT("37000000000"))
		c.settle()
		c.runFor(900) // ICP gets no price meanwhile.
		for range 7 {
			c.prices("4000000000000", "250000000000", "100000000")
		}
		c.refreshFees()
		c.accepts(liquidator, c.liquidate(borrower, "max", "", "0"))
		o := c.withdrawBTC(liquidator, "50000000")
		c.tick(2_000)
		if o = c.s.Outflows.at(o.ID); o.State == Queued {
			t.Errorf("dust %v: the withdrawal is not planned: %s", dust, payoutsOf(c.s).PlanGates(o))
		}
	}
}

// The borrower holds dust whose price has stopped, and borrows the most just before an accrual.
func TestBorrowThatWaitsForStaleSupplyPaysInterest(t *testing.T) {
	c, _, borrower := withICP(t, NewestRules, "200000", "5000000000000")
	id := accountOf(c.cluster, borrower)
	c.later(90 * 24 * core.HourMillis) // The treasury earns something.
	c.deposit(id, "btc", PurposeSupply, "100000000")
	c.refreshFees()
	c.tick(15_000 - c.s.Millis%15_000 - 1)
	before, next := c.s.Accounts.at(id).Position("usdt.eth").Debt, c.s.NextOutflow
	c.accepts(borrower, c.borrowUSDT(c.s.MaxBorrow(id, "usdt.eth").String()))
	for i := 0; i < 30 && c.state(next) == Queued; i++ {
		c.tick(1000)
		c.later(core.HourMillis)
		c.refreshFees()
	}
	o := c.s.Outflows.at(next)
	if debt := c.s.Accounts.at(id).Position("usdt.eth").Debt; o.State != Refunded || !before.Less(debt) {
		t.Errorf("the borrow is %s, and the debt went from %s to %s shares", o.State, before, debt)
	}
}

// Before version 3, a stale price counts as it is, so the account is still in its first dip.
// Later versions give the borrower the benefit of the doubt, and wait for a price.
func TestStalePriceDuringTheFirstDip(t *testing.T) {
	c, lender, borrower := dipped(t, "4500000000000")
	c.s.Params.LiquidationAge = 30
	c.tick(45_000)
	want := PriceStale
	if c.s.Version < 3 {
		want = Grace
	}
	if code := c.ask(lender, c.liquidate(borrower, "5000000000", "", "0")); code != want {
		t.Errorf("version %d: %s, want %s", c.s.Version, code, want)
	}
}

// No log entry gives a pool a grace period before version 3, but a stored one is checked before the prices.
func TestStalePriceDuringAPoolsGracePeriod(t *testing.T) {
	c, lender, borrower := dipped(t, "4300000000000")
	p := c.s.Pools.at("btc")
	p.LiqGraceUntil = c.s.Time() + 3600
	c.s.Pools.put("btc", p)
	c.tick(c.s.Params.LiquidationAge*1000 + 1000)
	want := PriceStale
	if c.s.Version < 3 {
		want = Grace
	}
	if code := c.ask(lender, c.liquidate(borrower, "5000000000", "", "0")); code != want {
		t.Errorf("version %d: %s, want %s", c.s.Version, code, want)
	}
}
