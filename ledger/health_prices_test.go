package ledger_test

import (
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// explainedLiquidation returns the record of the last command, which must follow from its facts.
func explainedLiquidation(c *Cluster) LiquidationRecord {
	c.T.Helper()
	e, _ := c.Event(EventLiquidated)
	r, err := ParseLiquidation(e.Note)
	if err == nil {
		_, err = ExplainLiquidation(r)
	}
	if err != nil {
		c.T.Fatal(err)
	}
	return r
}

// withICP has a borrower of 37,000 USDT on 1 BTC who also supplies ICP at 5 USD. The price
// of ICP has stopped, and that of BTC is fresh and confirmed.
func withICP(t *testing.T, version uint64, icp, btcPrice string) (c NumberedCluster, lender, borrower Wallet) {
	t.Helper()
	c, lender, borrower = OnFourChains(t), ETHWallet(1), BTCWallet(2)
	c.Supplied(borrower, "icp", icp, ICPFee)
	c.Accepts(borrower, c.BorrowUSDT("37000000000"))
	c.Settle()
	c.State.Version = version
	c.Later(900_000)
	for range 7 {
		c.Prices(btcPrice, "250000000000", "100000000")
	}
	c.RefreshFees()
	return c, lender, borrower
}

func TestUnreliableDustDoesNotPreventLiquidation(t *testing.T) {
	for name, tc := range map[string]struct {
		spoil  func(*State)
		before Code // under rules 2
	}{
		"stale":        {func(*State) {}, PriceStale},
		"never priced": {func(s *State) { LendingOf(s).Prices.Delete("icp") }, PriceStale},
		"suspect": {func(s *State) {
			p := At(&s.Prices, "icp")
			p.Millis, p.Suspect, p.JumpMillis, p.SusLow, p.SusHigh = s.Millis, s.Millis, s.Millis, p.Low, p.High
			LendingOf(s).Prices.Put("icp", p)
		}, PriceSuspect},
	} {
		for version, want := range map[uint64]Code{2: tc.before, 3: OK} {
			c, lender, borrower := withICP(t, version, "200000", "3000000000000")
			tc.spoil(c.State)
			LendingOf(c.State).Dips.Delete(AccountOf(c.Cluster, borrower))
			beat(c.Cluster)
			risks := c.State.AtRisk("", 10)
			if code := c.Ask(lender, liquidateCommand(c.Cluster, borrower, "max", "", "0")); code != want {
				t.Fatalf("%s, rules %d: %s, want %s", name, version, code, want)
			}
			if want != OK {
				continue
			}
			if len(risks) != 1 || risks[0].Code != OK {
				t.Errorf("%s: liquidators were shown %+v", name, risks)
			}
			if r := explainedLiquidation(c.Cluster); len(r.BadDebt) != 1 {
				t.Errorf("%s: the dust prevented the write-off", name)
			}
		}
	}
}

func TestStaleCollateralThatCouldDecideDelaysLiquidation(t *testing.T) {
	// 2,000 ICP were worth 10,000 USD. At twice that, the borrower would be above HF 1.
	c, lender, borrower := withICP(t, NewestRules, "200000000000", "3000000000000")
	if risks := c.State.AtRisk("", 10); len(risks) != 1 || risks[0].Code != PriceStale {
		t.Errorf("liquidators are shown %+v", risks)
	}
	if code := c.Ask(lender, liquidateCommand(c.Cluster, borrower, "max", "", "0")); code != PriceStale {
		t.Errorf("a liquidation: %s", code)
	}

	c, lender, borrower = withICP(t, NewestRules, "200000", "3000000000000")
	seizeICP := liquidateCommand(c.Cluster, borrower, "max", "", "0")
	seizeICP.CollateralPool, seizeICP.MaxFee = "icp", c.State.Grammar().Amount("icp", "0")
	if code := c.Ask(lender, seizeICP); code != PriceStale {
		t.Errorf("seizing collateral at a stale price: %s", code)
	}
}

// Anybody can send the dust, so it must not stop the account's own requests either.
func TestStaleSupplyCountsAsNothingInGates(t *testing.T) {
	for version, want := range map[uint64]Code{2: PriceStale, 3: OK} {
		c, _, borrower := withICP(t, version, "200000000000", "5000000000000")
		if code := c.Ask(borrower, c.Payout(address.ActionWithdraw, "btc", "100000", PayeeBTC(1), "20000")); code != want {
			t.Errorf("rules %d: a withdrawal that the BTC allows: %s, want %s", version, code, want)
		}
		if code := c.Ask(borrower, c.BorrowUSDT("100000000")); code != want {
			t.Errorf("rules %d: a loan that the BTC covers: %s, want %s", version, code, want)
		}
		if code := c.Ask(borrower, c.BorrowUSDT("1000000000")); code != PriceStale {
			t.Errorf("rules %d: a loan that needs the ICP: %s", version, code)
		}
	}
}

func TestUnpricedDustLeavesClaimsComputable(t *testing.T) {
	c, _, _ := withICP(t, 2, "200000", "5000000000000")
	LendingOf(c.State).Prices.Delete("icp")
	if claims, err := c.State.Claims(); err != nil || len(claims) != 2 {
		t.Errorf("claims of the lender and the borrower: %+v, %v", claims, err)
	}
}

// The liquidator owes nothing. A stranger sent it 0.002 ICP, whose price has stopped since.
func TestStaleDustDoesNotHoldUpLiquidatorsPayouts(t *testing.T) {
	for _, dust := range []bool{false, true} {
		c, liquidator, borrower := OnFourChains(t), ETHWallet(1), BTCWallet(2)
		if dust {
			sendICP(&c, AccountOf(c.Cluster, liquidator), "200000")
		}
		c.Accepts(borrower, c.BorrowUSDT("37000000000"))
		c.Settle()
		c.RunFor(900) // ICP gets no price meanwhile.
		for range 7 {
			c.Prices("4000000000000", "250000000000", "100000000")
		}
		c.RefreshFees()
		c.Accepts(liquidator, liquidateCommand(c.Cluster, borrower, "max", "", "0"))
		o := c.WithdrawBTC(liquidator, "50000000")
		c.Tick(2_000)
		if o = At(&c.State.Outflows, o.ID); o.State == Queued {
			t.Errorf("dust %v: the withdrawal is not planned: %s", dust, PayoutsOf(c.State).PlanGates(o))
		}
	}
}

// The borrower holds dust whose price has stopped, and borrows the most just before an accrual.
func TestBorrowThatWaitsForStaleSupplyPaysInterest(t *testing.T) {
	c, _, borrower := withICP(t, NewestRules, "200000", "5000000000000")
	id := AccountOf(c.Cluster, borrower)
	c.Later(90 * 24 * core.HourMillis) // The treasury earns something.
	c.Deposit(id, "btc", PurposeSupply, "100000000")
	c.RefreshFees()
	c.Tick(15_000 - c.State.Millis%15_000 - 1)
	before, next := At(&c.State.Accounts, id).Position("usdt.eth").Debt, c.State.NextOutflow
	c.Accepts(borrower, c.BorrowUSDT(c.State.MaxBorrow(id, "usdt.eth").String()))
	for i := 0; i < 30 && c.StateOf(next) == Queued; i++ {
		c.Tick(1000)
		c.Later(core.HourMillis)
		c.RefreshFees()
	}
	o := At(&c.State.Outflows, next)
	if debt := At(&c.State.Accounts, id).Position("usdt.eth").Debt; o.State != Refunded || !before.Less(debt) {
		t.Errorf("the borrow is %s, and the debt went from %s to %s shares", o.State, before, debt)
	}
}

// Before version 3, a stale price counts as it is, so the account is still in its first dip.
// Later versions give the borrower the benefit of the doubt, and wait for a price.
func TestStalePriceDuringTheFirstDip(t *testing.T) {
	c, lender, borrower := dipped(t, "4500000000000")
	c.State.Params.LiquidationAge = 30
	c.Tick(45_000)
	want := PriceStale
	if c.State.Version < 3 {
		want = Grace
	}
	if code := c.Ask(lender, liquidateCommand(c, borrower, "5000000000", "", "0")); code != want {
		t.Errorf("version %d: %s, want %s", c.State.Version, code, want)
	}
}

// No log entry gives a pool a grace period before version 3, but a stored one is checked before the prices.
func TestStalePriceDuringAPoolsGracePeriod(t *testing.T) {
	c, lender, borrower := dipped(t, "4300000000000")
	p := At(&c.State.Pools, "btc")
	p.LiqGraceUntil = c.State.Time() + 3600
	LendingOf(c.State).Pools.Put("btc", p)
	c.Tick(c.State.Params.LiquidationAge*1000 + 1000)
	want := PriceStale
	if c.State.Version < 3 {
		want = Grace
	}
	if code := c.Ask(lender, liquidateCommand(c, borrower, "5000000000", "", "0")); code != want {
		t.Errorf("version %d: %s, want %s", c.State.Version, code, want)
	}
}
