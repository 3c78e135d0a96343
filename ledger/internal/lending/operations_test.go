package lending

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/accounts"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// The order of the checks decides the code when several would fail
// (spec: lending §6.5).
func TestBorrowRefusals(t *testing.T) {
	s := lendingState(t)
	supplied(t, s, "lender", "usdt.eth", "1000000000")
	supplied(t, s, "alice", "btc", "100000000")
	pool := func(change func(*Pool)) func(*fixture) {
		return func(s *fixture) {
			p := s.Pools.At("usdt.eth")
			change(&p)
			s.Pools.Put("usdt.eth", p)
		}
	}
	// each row keeps what the rows below it break: the upper check answers
	rows := []struct {
		code  core.Code
		who   string
		pool  string
		units string
		spoil func(*fixture)
	}{
		{core.HealthFactor, "carol", "usdt.eth", "2000000", func(s *fixture) {}},
		{core.BorrowCap, "alice", "usdt.eth", "2000000", pool(func(p *Pool) { p.Param.BorrowCap = n("1999999") })},
		{core.NoLiquidity, "alice", "usdt.eth", "1000000001", func(*fixture) {}},
		{core.SameAsset, "lender", "usdt.eth", "2000000000", func(*fixture) {}},
		{core.PriceStale, "alice", "usdt.eth", "2000000", func(s *fixture) { s.Millis += 120_001 }},
		{core.BelowMin, "alice", "usdt.eth", "99", func(*fixture) {}},
		{core.BorrowDisabled, "alice", "usdt.eth", "1", func(s *fixture) { s.BorrowOff = true }},
		{core.BorrowDisabled, "alice", "usdt.eth", "1", pool(func(p *Pool) { p.BorrowEnabled = false })},
		{core.Frozen, "alice", "usdt.eth", "1", pool(func(p *Pool) { p.Frozen = true })},
		{core.Paused, "alice", "usdt.eth", "1", pool(func(p *Pool) { p.Paused = true })},
		{core.UnknownPool, "alice", "doge", "1", func(*fixture) {}},
	}
	want(t, s, core.OK, func(s *fixture) core.Code { // carol has collateral for half of it
		_, code := s.state().Supply("carol", "eth", n("333333333333333"))
		return code
	})
	want(t, s, core.NoCollateral, borrows("nobody", "usdt.eth", "2000000"))
	want(t, s, core.MaxLTV, borrows("carol", "usdt.eth", "760000"))
	w := s.clone()
	for _, r := range rows {
		r.spoil(w)
		want(t, w.clone(), r.code, borrows(r.who, r.pool, r.units))
	}
}

func TestPriceAge(t *testing.T) {
	s := lendingState(t)
	supplied(t, s, "lender", "usdt.eth", "100000000000")
	supplied(t, s, "alice", "btc", "100000000")
	want(t, s, core.OK, borrows("alice", "usdt.eth", "1000000"))
	s.Millis += 120_000
	want(t, s.clone(), core.OK, borrows("alice", "usdt.eth", "1000000"))
	s.Millis++
	want(t, s, core.PriceStale, borrows("alice", "usdt.eth", "1000000"))
	want(t, s, core.PriceStale, withdraws("alice", "btc", "1000"))
	want(t, s, core.OK, withdraws("lender", "usdt.eth", "1000")) // without debt no price is needed
	if code := s.state().Gates("alice"); code != core.PriceStale {
		t.Errorf("gates %s", code)
	}
	s.Prices.Delete("btc")
	if views, h := s.state().PositionOf("alice"); h.Code != core.PriceStale || len(views) != 2 || views[0].Priced {
		t.Errorf("without a price: %+v %+v", views, h)
	}
}

// Two prices, a suspect price and a stablecoin above one dollar each count
// against the borrower (spec: lending §8.4, §12).
func TestPricesCountAgainstTheBorrower(t *testing.T) {
	s := lendingState(t)
	supplied(t, s, "lender", "usdt.eth", "100000000000")
	supplied(t, s, "alice", "btc", "100000000")
	limit := n("37500000000")
	if got := s.state().MaxBorrow("alice", "usdt.eth"); got != limit {
		t.Fatalf("max borrow %s, want %s", got, limit)
	}
	for name, p := range map[string]core.Price{
		"low counts for collateral": {Low: n("4000000000000"), High: n("5000000000000")},
		"suspect after a jump up":   {Low: n("5000000000000"), High: n("5000000000000"), Suspect: s.Millis, SusLow: n("4000000000000"), SusHigh: n("4000000000000")},
		"suspect after a fall":      {Low: n("4000000000000"), High: n("4000000000000"), Suspect: s.Millis, SusLow: n("5000000000000"), SusHigh: n("5000000000000")},
	} {
		w := s.clone()
		p.Millis = w.Millis
		w.Prices.Put("btc", p)
		if got := w.state().MaxBorrow("alice", "usdt.eth"); got != n("30000000000") {
			t.Errorf("%s: max borrow %s", name, got)
		}
	}
	for name, p := range map[string]core.Price{
		"high counts for debt": {Low: n("100000000"), High: n("125000000")},
		"suspect debt":         {Low: n("100000000"), High: n("100000000"), Suspect: s.Millis, SusLow: n("125000000"), SusHigh: n("125000000")},
	} {
		w := s.clone()
		p.Millis = w.Millis
		w.Prices.Put("usdt.eth", p)
		if got := w.state().MaxBorrow("alice", "usdt.eth"); got != n("30000000000") {
			t.Errorf("%s: max borrow %s", name, got)
		}
	}
	price(s, "usdt.eth", "110000000")
	if h, _ := s.state().Health("lender"); h.CollValue != n("10000000000000") {
		t.Errorf("a stablecoin at 1.10 is worth %s as collateral", h.CollValue)
	}
}

// Supply that a reorganisation could take away earns and may leave, but is no
// collateral (spec: lending §8.4).
func TestUnfinalSupplyIsNoCollateral(t *testing.T) {
	s := lendingState(t)
	s.Tips.Put("btc", core.ChainTip{Height: 104})
	supplied(t, s, "lender", "usdt.eth", "100000000000")
	supplied(t, s, "alice", "btc", "100000000")
	a := s.state().AddUnfinal(s.Accounts.At("alice"), core.Inflow{Asset: "btc", Chain: "btc", Height: 100}, n("100000000"))
	s.Accounts.Put("alice", a)
	want(t, s, core.NoCollateral, borrows("alice", "usdt.eth", "1000000"))
	want(t, s.clone(), core.OK, withdraws("alice", "btc", "100000000"))
	if views, _ := s.state().PositionOf("alice"); views[0].Supplied != n("100000000") || !views[0].Collateral.IsZero() {
		t.Errorf("position %+v", views[0])
	}
	s.Tips.Put("btc", core.ChainTip{Height: 105}) // six blocks: 100 … 105
	want(t, s, core.OK, borrows("alice", "usdt.eth", "1000000"))

	// what is not final never carries the debt of what is
	a = s.state().AddUnfinal(s.Accounts.At("alice"), core.Inflow{Asset: "btc", Chain: "btc", Height: 101}, n("100000000"))
	if len(a.Unfinal) != 1 {
		t.Errorf("final entries kept: %+v", a.Unfinal)
	}
	s.Accounts.Put("alice", a)
	want(t, s, core.HealthFactor, withdraws("alice", "btc", "1000"))
	for i := range uint64(2 * MaxUnfinal) {
		a = s.state().AddUnfinal(a, core.Inflow{Asset: "btc", Chain: "btc", Height: 200 + i}, n("1"))
	}
	if len(a.Unfinal) != MaxUnfinal || s.state().Unfinal(a, "btc") != n("100000064") {
		t.Errorf("%d entries, %s shares", len(a.Unfinal), s.state().Unfinal(a, "btc"))
	}
	if eth := s.state().AddUnfinal(accounts.Account{}, core.Inflow{Asset: "eth", Chain: "eth", Height: 1 << 40}, n("1")); len(eth.Unfinal) != 0 {
		t.Error("a chain that says itself what is final has no unfinal deposits")
	}
}

// Funds that cannot be credited to an account can be claimed, and are never lost.
func TestSuspenseAndClaim(t *testing.T) {
	s := lendingState(t)
	want(t, s, core.OK, func(s *fixture) core.Code {
		reason, code := s.state().Supply("alice", "btc", n("99"))
		if reason != string(core.BelowMin) {
			t.Errorf("reason %q", reason)
		}
		return code
	})
	want(t, s, core.InsufficientBalance, func(s *fixture) core.Code { _, code := s.state().ClaimUpTo("bob", "btc", fixed.Max); return code })
	var o core.Outflow
	want(t, s, core.OK, func(s *fixture) core.Code {
		amount, code := s.state().ClaimUpTo("alice", "btc", fixed.Max)
		o = open(s, core.Outflow{Kind: core.OutflowRefund, Account: "alice", Asset: "btc", Gross: amount})
		return code
	})
	want(t, s, core.InsufficientBalance, func(s *fixture) core.Code { _, code := s.state().ClaimUpTo("alice", "btc", fixed.Max); return code })
	want(t, s, core.OK, func(s *fixture) core.Code {
		code := s.state().OutflowFail(o)
		o.State = core.Refunded
		s.Outflows.Put(o.ID, o)
		return code
	})
	if got := s.Suspense.At("alice/btc").Amount; got != n("99") {
		t.Errorf("back in suspense: %s", got)
	}
	want(t, s, core.UnknownOutflow, func(s *fixture) core.Code { return s.state().OutflowFail(o) })
}

// A borrow that failed for the account's own reason is repaid less what the
// chain took; interest is owed and the pool keeps the fee (spec: lending §11.4).
func TestRevertIsAnOrdinaryRepayment(t *testing.T) {
	s := lendingState(t)
	supplied(t, s, "lender", "usdt.eth", "100000000000")
	supplied(t, s, "alice", "btc", "100000000")
	want(t, s, core.OK, borrows("alice", "usdt.eth", "20000000000"))
	o := s.Outflows.At(s.NextOutflow)
	s.Millis += 3_600_000
	want(t, s, core.OK, func(s *fixture) core.Code {
		code := s.state().OutflowRevert(o, n("3000000"))
		o.State = core.Refunded
		s.Outflows.Put(o.ID, o)
		return code
	})
	owed, code := s.state().FullRepay("alice", "usdt.eth", 0)
	if code != core.OK || owed.Less(n("3000000")) {
		t.Errorf("still owed %s %s, want the fee and the interest", owed, code)
	}
	p := s.Pools.At("usdt.eth")
	if p.Cash != n("100000000000") || p.TreasuryShares.Less(n("2999000")) {
		t.Errorf("cash %s, treasury %s", p.Cash, p.TreasuryShares)
	}
}

func TestDisplayHF(t *testing.T) {
	for in, out := range map[string]string{
		"2000000000000000000": "2.00", "1142857142857142857": "1.14", "1145000000000000000": "1.15", "888888888888888888": "0.88",
		"996000000000000000": "0.99", "999999999999999999": "0.99", "1000000000000000000": "1.00", "0": "0.00",
		"1004999999999999999": "1.00", "1005000000000000000": "1.01", "15480000000000000000000000000000": "15480000000000.00",
	} {
		v := n(in)
		if got := DisplayHF(&v); got != out {
			t.Errorf("%s is shown as %s, want %s", in, got, out)
		}
	}
	if got := DisplayHF(nil); got != "∞" {
		t.Errorf("no debt is shown as %s", got)
	}
}

func TestPoolParamValidate(t *testing.T) {
	good := lendingState(t).Genesis.Pools[0]
	for name, spoil := range map[string]func(*core.PoolParam){
		"ltv above lt":      func(p *core.PoolParam) { p.LTV = p.LT + 1 },
		"lt·bonus":          func(p *core.PoolParam) { p.LT = 8700 },
		"lt·bonus wraps":    func(p *core.PoolParam) { p.Bonus = 1 << 63 },
		"bonus below par":   func(p *core.PoolParam) { p.Bonus = 9999 },
		"liq_fee":           func(p *core.PoolParam) { p.LiqFee = 10001 },
		"opt low":           func(p *core.PoolParam) { p.Opt = 99 },
		"opt high":          func(p *core.PoolParam) { p.Opt = 9901 },
		"s1 above s2":       func(p *core.PoolParam) { p.S1 = p.S2 + 1 },
		"rates":             func(p *core.PoolParam) { p.S2 = 99_101 },
		"rates wrap":        func(p *core.PoolParam) { p.Base = 1<<64 - 1 },
		"rf":                func(p *core.PoolParam) { p.RF = 5001 },
		"min_supply":        func(p *core.PoolParam) { p.MinSupply = fixed.Int{} },
		"min_borrow":        func(p *core.PoolParam) { p.MinBorrow = fixed.Int{} },
		"min_withdraw":      func(p *core.PoolParam) { p.MinWithdraw = fixed.Int{} },
		"min_debt reserved": func(p *core.PoolParam) { p.MinDebt = fixed.New(1) },
		"emode_id reserved": func(p *core.PoolParam) { p.EmodeID = 1 },
	} {
		p := good
		spoil(&p)
		if p.Validate() == nil {
			t.Errorf("%s: accepted", name)
		}
		s := lendingState(t)
		want(t, s, core.BadParam, func(s *fixture) core.Code { return s.state().SetPool(p.Asset, PoolChange{Param: &p}) })
	}
}

// A pool whose index would overflow is frozen, and ledger time still advances.
func TestAccrualFreezesOnOverflow(t *testing.T) {
	s := lendingState(t)
	p := s.Pools.At("btc")
	p.SupplyIndex, p.SupplyRate = fixed.Max, fixed.Ray
	q := p.accrue(p.LastSync + 1)
	if !q.Frozen || q.SupplyIndex != fixed.Max || q.LastSync != p.LastSync+1 {
		t.Errorf("pool %+v", q)
	}
}

// The ages of spec lending §12: at the second it still counts, past it not.
func TestPriceAges(t *testing.T) {
	for name, tc := range map[string]struct {
		age  uint64
		want core.Code
	}{"a borrow, of its age": {120_000, core.OK}, "a borrow, older": {120_001, core.PriceStale}, "a liquidation, of its age": {900_000, core.OK}, "a liquidation, older": {900_001, core.PriceStale}} {
		s := lendingState(t)
		supplied(t, s, "alice", "btc", "100000000")
		limit := s.Params.PriceMaxAge
		if tc.age > 200_000 {
			limit = s.Params.LiquidationAge
		}
		s.Millis = s.Prices.At("btc").Millis + tc.age
		if code := s.state().Fresh(s.Accounts.At("alice"), limit); code != tc.want {
			t.Errorf("%s: %s, want %s", name, code, tc.want)
		}
	}
}
