package ledger

import (
	"strconv"

	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// The model genesis of releases before 0.6.0 let a stablecoin's borrow rate rise to 309%. The borrower of an escrow
// loan, whose rate is fixed, could then profit by emptying the pool. Today's model stops at 36%.
const (
	oldModelBase, oldModelOpt, oldModelS1, oldModelS2 = 200, 9200, 700, 30_000

	modelS2 = 2700
)

// PoolsAfterUpgrade returns the new parameters of the pools that an upgrade to NewestRules would change now.
func (s *State) PoolsAfterUpgrade() []PoolParam {
	if s.Has(core.StablecoinRates) {
		return nil
	}
	return s.lowerRateCurves()
}

// lowerRateCurves returns today's curve for each stablecoin that has exactly the old model's. Any other curve is the
// operators' own choice.
func (s *State) lowerRateCurves() (pools []PoolParam) {
	for id, pool := range s.Pools.All() {
		p := pool.Param
		if a, _ := s.Asset(id); a.Stable && p.Base == oldModelBase && p.Opt == oldModelOpt && p.S1 == oldModelS1 && p.S2 == oldModelS2 {
			p.S2 = modelS2
			pools = append(pools, p)
		}
	}
	return pools
}

// lowerStablecoinRates changes the curves as a vote would. Interest up to now accrues at the old rates.
func (x *execution) lowerStablecoinRates() {
	for _, p := range x.s.lowerRateCurves() {
		if lendingOf(x.s).SetPool(p.Asset, lending.PoolChange{Param: &p}) == OK {
			lendingOf(x.s).RefreshRates()
			x.emit(Event{Name: "max-rate-lowered", Asset: p.Asset, Amount: strconv.FormatUint(p.Base+p.S1+p.S2, 10)})
		}
	}
}
