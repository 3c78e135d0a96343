package lending

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// The worked examples of spec lending §17 that TestWorkedExample does not walk through; subaccounts and
// routes are covered by the test vectors.
func TestWorkedExamples(t *testing.T) {
	ray := func(percent string) fixed.Int { // of a decimal with four places
		return must(fixed.Mul(n(percent), n("100000000000000000000000")))
	}
	near := func(name string, got, want fixed.Int) {
		t.Helper()
		gap := must(fixed.Sub(got.Max(want), got.Min(want)))
		if !gap.Less(n("100000000000000000000000")) { // shown with four decimals
			t.Errorf("%s: %s, want about %s", name, got, want)
		}
	}
	var c fixed.Calc
	shares := c.MulDivCeil(n("1000000000"), fixed.Ray, n("1100000000000000000000000000"))
	if debt := c.MulDivCeil(shares, n("1150000000000000000000000000"), fixed.Ray); shares != n("909090910") || debt != n("1045454547") {
		t.Errorf("1000 USDT at 1.10: %s DebtShares, at 1.15 %s", shares, debt)
	}

	usdc := Pool{Param: core.PoolParam{Base: 200, Opt: 9200, S1: 700, S2: 30_000, RF: 1000}, SupplyIndex: fixed.Ray, BorrowIndex: fixed.Ray}
	for u, want := range map[uint64]string{50: "580", 92: "900", 98: "23400"} {
		p := usdc
		p.Cash, p.DebtShares = fixed.New((100-u)*1_000_000), fixed.New(u*1_000_000)
		borrow, _, err := p.rates()
		if err != nil {
			t.Fatal(err)
		}
		if u == 50 {
			near("u = 50 %", borrow, must(fixed.MulDivFloor(fixed.Ray, n("58043"), n("1000000"))))
		} else if borrow != ray(want) {
			t.Errorf("u = %d %%: %s, want %s", u, borrow, ray(want))
		}
	}

	year := Pool{
		Param: core.PoolParam{Opt: 8000, RF: 1000}, Cash: n("50000000000"), DebtShares: n("50000000000"), SupplyShares: n("100000000000"),
		SupplyIndex: fixed.Ray, BorrowIndex: fixed.Ray, BorrowRate: must(fixed.MulDivFloor(fixed.Ray, n("5125"), n("100000"))),
	}
	year.SupplyRate = must(fixed.MulDivFloor(year.BorrowRate, n("45"), n("100"))) // half lent, less a tenth
	year = year.accrue(yearSeconds)
	near("BorrowIndex after a year", year.BorrowIndex, must(fixed.MulDivFloor(fixed.Ray, n("105259"), n("100000"))))
	near("SupplyIndex after a year", year.SupplyIndex, must(fixed.MulDivFloor(fixed.Ray, n("102306"), n("100000"))))

	legs := []Leg{
		{Pool: "btc", Decimals: 8, Low: n("5000000000000"), High: n("5000000000000"), Collateral: n("100000000"), LT: 8000},
		{Pool: "usdt.eth", Decimals: 6, Low: n("100000000"), High: n("100000000"), Debt: n("41000000000")},
	}
	for fee, want := range map[uint64]string{0: "0", 200: "82000"} {
		z, code := seize(legs, 0, 1, fixed.Max, SeizeRules{Bonus: 11_000, Fee: fee})
		if code != core.OK || z.Repaid != n("20500000000") || z.Seized != n("45100000") || z.Fee != n(want) || z.HF.String()[:4] != "9756" {
			t.Errorf("fee %d: %+v %s", fee, z, code)
		}
		after := with(with(legs, 0, func(l *Leg) { l.Collateral = must(fixed.Sub(l.Collateral, z.Seized)) }), 1, func(l *Leg) { l.Debt = must(fixed.Sub(l.Debt, z.Repaid)) })
		if h, err := weigh(after); err != nil || h.HF.String()[:5] != "10712" {
			t.Errorf("HF after: %v %v", h.HF, err)
		}
	}
}

// The loan of the demo (spec: lending §17).
func TestWorkedExample(t *testing.T) {
	s := lendingState(t)
	supplied(t, s, "lender", "usdt.eth", "100000000000")
	supplied(t, s, "alice", "btc", "100000000")
	if got := hf(t, s, "alice"); got != "∞" {
		t.Errorf("HF without debt %s", got)
	}
	want(t, s, core.OK, borrows("alice", "usdt.eth", "20000000000"))
	if got := hf(t, s, "alice"); got != "2.00" {
		t.Errorf("HF %s, want 2.00", got)
	}
	if views, _ := s.state().PositionOf("alice"); views[0].LiquidationPrice == nil || *views[0].LiquidationPrice != n("2499999999999") {
		t.Errorf("liquidation price of the collateral: %v", views[0].LiquidationPrice)
	}
	want(t, s, core.HealthFactor, borrows("alice", "usdt.eth", "25000000000"))
	w := s.clone()
	borrows("alice", "usdt.eth", "25000000000")(w)
	if h, _ := w.state().Health("alice"); *h.HF != n("888888888888888888") {
		t.Errorf("HF of the refused loan %s", *h.HF)
	}
	want(t, s, core.OK, borrows("alice", "usdt.eth", "15000000000"))
	if got := hf(t, s, "alice"); got != "1.14" {
		t.Errorf("HF %s, want 1.14", got)
	}

	// an hour later interest is owed, and exactly what FullRepay said clears it
	debt, code := s.state().FullRepay("alice", "usdt.eth", 3600)
	if code != core.OK || !n("35000000000").Less(debt) {
		t.Fatalf("full repay %s %s", debt, code)
	}
	for range 240 {
		s.Millis += 15_000
		s.state().Sync()
		s.state().RefreshRates()
	}
	want(t, s, core.OK, func(s *fixture) core.Code { _, _, code := s.state().Repay("alice", "usdt.eth", debt); return code })
	if p := s.Accounts.At("alice").Position("usdt.eth"); !p.Debt.IsZero() || !p.Supply.IsZero() {
		t.Errorf("left after a full repayment: %+v", p)
	}
	want(t, s, core.OK, func(s *fixture) core.Code {
		gross, code := s.state().Withdraw("alice", "btc", fixed.Int{}, true)
		if gross != n("100000000") {
			t.Errorf("withdrew %s", gross)
		}
		open(s, core.Outflow{Kind: core.OutflowWithdraw, Account: "alice", Asset: "btc", Gross: gross})
		return code
	})
	if len(s.Accounts.At("alice").Positions) != 0 {
		t.Error("an empty position was kept")
	}
}
