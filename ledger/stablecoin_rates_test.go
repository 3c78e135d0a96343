package ledger_test

import (
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// oldCurves gives both pools the old model's rate curve for stablecoins, and declares USDT a stablecoin.
func oldCurves(g *Genesis) {
	for i := range g.Pools {
		p := &g.Pools[i]
		p.Base, p.Opt, p.S1, p.S2 = 200, 9200, 700, 30_000
	}
	for i := range g.Assets {
		g.Assets[i].Stable = g.Assets[i].ID == USDTPool
	}
}

func TestOnlyTheOldStablecoinCurveIsLowered(t *testing.T) {
	needsNewestRules(t)
	for name, change := range map[string]func(*PoolParam){
		"the old curve": nil,
		"another base":  func(p *PoolParam) { p.Base++ },
		"another opt":   func(p *PoolParam) { p.Opt-- },
		"another s1":    func(p *PoolParam) { p.S1++ },
		"another s2":    func(p *PoolParam) { p.S2-- },
	} {
		for _, from := range []uint64{2, 6} {
			c := Running(t, UnderRules(from), oldCurves, func(g *Genesis) {
				if change != nil {
					change(&g.Pools[1])
				}
			})
			btc, usdt := At(&c.State.Pools, "btc").Param, At(&c.State.Pools, USDTPool).Param
			var announced []PoolParam
			if change == nil {
				usdt.S2 = At(&Must(NewState(ModelGenesis())).Pools, USDTPool).Param.S2
				announced = []PoolParam{usdt}
			}
			if got := c.State.PoolsAfterUpgrade(); !slices.Equal(got, announced) {
				t.Errorf("%s from version %d: %+v is announced, want %+v", name, from, got, announced)
			}
			c.VoteRules(NewestRules)
			if got := At(&c.State.Pools, USDTPool).Param; got != usdt || At(&c.State.Pools, "btc").Param != btc {
				t.Errorf("%s from version %d: USDT has %+v, and BTC %+v", name, from, got, At(&c.State.Pools, "btc").Param)
			}
			if e, lowered := c.Event("max-rate-lowered"); lowered != (change == nil) || lowered && (e.Asset != USDTPool || e.Amount != "3600") {
				t.Errorf("%s from version %d: the event is %+v", name, from, e)
			}
		}
	}
}

func TestOtherUpgradesKeepTheOldStablecoinCurve(t *testing.T) {
	needsNewestRules(t)
	upgraded, newest := Running(t, UnderRules(5), oldCurves), Running(t, oldCurves)
	upgraded.VoteRules(6)
	for _, c := range []*Cluster{upgraded, newest} {
		if c.Tick(60_000); At(&c.State.Pools, USDTPool).Param.S2 != 30_000 {
			t.Errorf("the curve has changed under version %d", c.State.Version)
		}
	}
	if pools := newest.State.PoolsAfterUpgrade(); pools != nil {
		t.Errorf("%+v is announced under the newest version", pools)
	}
}

func TestInterestBeforeTheUpgradeAccruesAtTheOldRate(t *testing.T) {
	needsNewestRules(t)
	c, _, borrower := Lent(t, UnderRules(5), oldCurves)
	id := AccountOf(c, borrower)
	c.Deposit(id, "btc", PurposeSupply, "1000000000")
	c.RefreshFees()
	c.Accepts(borrower, c.BorrowUSDT("98000000000"))
	c.Settle()
	c.State.Millis += 3_600_000 // Nothing has accrued for this hour yet.
	c.State.Raw = c.State.Millis
	debt := func(c *Cluster, seconds uint64) string {
		owed, code := c.State.FullRepay(id, USDTPool, seconds)
		if code != OK {
			t.Fatal(code)
		}
		return owed.String()
	}
	old := c.Apart()
	if migrate(c); debt(c, 0) != debt(old, 0) {
		t.Errorf("the debt is %s, and was %s before", debt(c, 0), debt(old, 0))
	}
	growth := func(c *Cluster) uint64 {
		units, _ := LessOrZero(Num(debt(c, 3600)), Num(debt(c, 0))).Uint64()
		return units
	}
	if before, after := growth(old), growth(c); after*7 > before || after*9 < before { // 234% and 29%
		t.Errorf("an hour's interest is %d, and was %d before", after, before)
	}
}
