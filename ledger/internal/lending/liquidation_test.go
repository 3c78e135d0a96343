package lending

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// under returns a state where alice's loan is liquidatable and bob, who lent,
// may liquidate it.
func under(t *testing.T) *fixture {
	t.Helper()
	s := lendingState(t)
	supplied(t, s, "bob", "usdt.eth", "100000000000")
	supplied(t, s, "alice", "btc", "100000000")
	want(t, s, core.OK, borrows("alice", "usdt.eth", "37000000000"))
	price(s, "btc", "4000000000000")
	return s
}

func liquidates(who, whom, debt, coll string) func(*fixture) core.Code {
	return func(s *fixture) core.Code {
		_, code := s.state().Liquidate(who, whom, debt, coll, fixed.Max)
		return code
	}
}

// The order of the checks decides the code (spec: lending §6.6).
func TestLiquidationRefusals(t *testing.T) {
	s := under(t)
	want(t, s.clone(), core.OK, liquidates("bob", "alice", "usdt.eth", "btc"))
	want(t, s, core.InsufficientBalance, liquidates("carol", "alice", "usdt.eth", "btc"))
	want(t, s, core.NoDebt, liquidates("bob", "alice", "eth", "btc"))
	want(t, s, core.NoCollateral, liquidates("bob", "alice", "usdt.eth", "eth"))
	w := s.clone()
	price(w, "btc", "5000000000000")
	want(t, w, core.Healthy, liquidates("bob", "alice", "usdt.eth", "eth"))
	p := s.Prices.At("btc")
	p.Suspect, p.SusLow, p.SusHigh = s.Millis, p.Low, p.High
	s.Prices.Put("btc", p)
	w = s.clone()
	w.Millis += suspectMaxMillis - 1
	want(t, w.clone(), core.PriceSuspect, liquidates("bob", "alice", "usdt.eth", "btc"))
	w.Millis++ // no round closed meanwhile: a crash blocks nobody longer (spec: lending §12.4)
	want(t, w, core.OK, liquidates("bob", "alice", "usdt.eth", "btc"))
	s.Millis += 900_001
	want(t, s, core.PriceStale, liquidates("bob", "alice", "usdt.eth", "btc"))
	q := s.Pools.At("btc")
	q.LiqGraceUntil = s.time() + 1
	s.Pools.Put("btc", q)
	want(t, s, core.Grace, liquidates("bob", "alice", "usdt.eth", "btc"))
	q.Paused = true
	s.Pools.Put("btc", q)
	want(t, s, core.Paused, liquidates("bob", "alice", "usdt.eth", "btc"))
	want(t, s, core.SelfLiquidation, liquidates("alice", "alice", "usdt.eth", "btc"))
	want(t, s, core.UnknownPool, liquidates("alice", "alice", "usdt.eth", "doge"))
	want(t, s, core.UnknownAccount, liquidates("bob", "nobody", "usdt.eth", "btc"))
}

// A liquidator with debt must pass their own risk checks, because they give up supply that may be their
// collateral.
func TestLiquidatorsOwnGates(t *testing.T) {
	s := under(t)
	supplied(t, s, "lender", "eth", "20000000000000000000")
	// Bob's 100 000 USDT back a loan. They no longer cover it after the trade, because the seized BTC has no
	// collateral value.
	want(t, s, core.OK, borrows("bob", "eth", "20000000000000000000"))
	p := s.Pools.At("btc")
	p.Param.LTV, p.Param.LT = 0, 1
	s.Pools.Put("btc", p)
	want(t, s, core.HealthFactor, func(s *fixture) core.Code {
		price(s, "eth", "390000000000")
		_, code := s.state().Liquidate("bob", "alice", "usdt.eth", "btc", fixed.Max)
		return code
	})
}

// Supply that is not final is not seized; in the bad-debt step it counts, or
// its owner's debt would be forgiven (spec: lending §8.4).
func TestUnfinalSupplyIsNotSeized(t *testing.T) {
	s := under(t)
	supplied(t, s, "alice", "btc", "50000000")
	a := s.state().AddUnfinal(s.Accounts.At("alice"), core.Inflow{Asset: "btc", Chain: "btc", Height: 1}, n("50000000"))
	s.Accounts.Put("alice", a)
	price(s, "btc", "3000000000000") // all that counts does not cover the debt
	want(t, s, core.OK, liquidates("bob", "alice", "usdt.eth", "btc"))
	left := s.Accounts.At("alice")
	if got := left.Position("btc").Supply; got != n("50000000") {
		t.Errorf("%s left, want what was not final", got)
	}
	if !left.Indebted() || !s.Pools.At("usdt.eth").Deficit.IsZero() {
		t.Error("a debt was written off though a deposit is on its way")
	}
	s.Tips.Put("btc", core.ChainTip{Height: 6})
	want(t, s, core.Healthy, liquidates("bob", "alice", "usdt.eth", "btc"))
}

// "when HF < lt·bonus/10⁴ a partial liquidation lowers HF; then the liquidator
// must clear a leg entirely" (spec: lending §8.4).
func TestNotClosing(t *testing.T) {
	s := under(t) // HF 0.8648 below lt·bonus 0.88
	part := func(s *fixture) core.Code {
		_, code := s.state().Liquidate("bob", "alice", "usdt.eth", "btc", n("10000000000"))
		return code
	}
	want(t, s.clone(), core.OK, part)
	s.Params.NotClosing = true
	want(t, s.clone(), core.NotClosing, part)
	want(t, s.clone(), core.OK, liquidates("bob", "alice", "usdt.eth", "btc")) // clears the debt
	price(s, "btc", "4069999999999")                                           // lt·bonus·40699.99…/37000 < 1 by a hair
	want(t, s.clone(), core.NotClosing, part)
	price(s, "btc", "4070000000000") // exactly lt·bonus
	want(t, s.clone(), core.OK, part)
}

// A small coin on its way would make a small loan dust that nobody may touch.
func TestDustOnTheWayProtectsNothing(t *testing.T) {
	legs := []Leg{
		{Pool: "btc", Decimals: 8, Low: n("5000000000000"), High: n("5000000000000"), Collateral: n("3700000"), LT: 8000},
		{Pool: "usdt.eth", Decimals: 6, Low: n("100000000"), High: n("100000000"), Debt: n("1500000000")},
	}
	r, code := seize(legs, 0, 1, fixed.Max, SeizeRules{Bonus: 11_000, Fee: 1_000, Covered: n("500000000")})
	if code != core.OK || r.Repaid != n("1500000000") {
		t.Errorf("repaid %s, %s", r.Repaid, code)
	}
}

// With a target, a liquidation repays what leads there and no more; where that
// would leave dust it does not bind.
func TestTargetHF(t *testing.T) {
	s := lendingState(t)
	supplied(t, s, "bob", "usdt.eth", "100000000000")
	supplied(t, s, "alice", "btc", "100000000")
	want(t, s, core.OK, borrows("alice", "usdt.eth", "37000000000"))
	s.Params.FirstDipSeconds = 0
	price(s, "btc", "4500000000000") // HF 0.973
	free, code := s.clone().state().Liquidate("bob", "alice", "usdt.eth", "btc", fixed.Max)
	if code != core.OK || free.Repaid != n("18500000000") {
		t.Fatalf("without a target: %s, %s", free.Repaid, code)
	}
	s.Params.TargetHF = n("1020000000000000000")
	w := s.clone()
	l, code := w.state().Liquidate("bob", "alice", "usdt.eth", "btc", fixed.Max)
	if code != core.OK || !l.Repaid.Less(free.Repaid) {
		t.Fatalf("with a target: %s, %s", l.Repaid, code)
	}
	h, _ := w.state().Health("alice")
	over := must(fixed.Sub(*h.HF, s.Params.TargetHF))
	if h.HF.Less(s.Params.TargetHF) || n("100000000000").Less(over) {
		t.Errorf("HF %s, want %s", h.HF, s.Params.TargetHF)
	}
	less, code := s.clone().state().Liquidate("bob", "alice", "usdt.eth", "btc", n("1000000000"))
	if code != core.OK || less.Repaid != n("1000000000") {
		t.Errorf("less than the target: %s, %s", less.Repaid, code)
	}
	s.Params.TargetHF = n("2000000000000000000") // all but dust of it would be repaid
	if l, code := s.clone().state().Liquidate("bob", "alice", "usdt.eth", "btc", fixed.Max); code != core.OK || l.Repaid != free.Repaid {
		t.Errorf("a target beyond the close factor: %s, %s", l.Repaid, code)
	}

	// A small loan: the target's amount would leave dust, so all may be repaid.
	s = lendingState(t)
	s.Params.FirstDipSeconds, s.Params.TargetHF = 0, n("1020000000000000000")
	supplied(t, s, "bob", "usdt.eth", "100000000000")
	supplied(t, s, "alice", "btc", "3000000")
	want(t, s, core.OK, borrows("alice", "usdt.eth", "1100000000"))
	price(s, "btc", "4500000000000")
	if l, code := s.state().Liquidate("bob", "alice", "usdt.eth", "btc", fixed.Max); code != core.OK || l.Repaid != n("1100000000") {
		t.Errorf("a small loan: %s, %s", l.Repaid, code)
	}
}
