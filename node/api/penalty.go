package api

import "github.com/coffer-network/coffer/ledger"

// liquidationPenalty is the largest liquidation bonus, in basis points, among the collateral
// of an account. It is nil if the account owes nothing or has no collateral.
func (v view) liquidationPenalty(a ledger.Account) *uint64 {
	if !indebted(a) {
		return nil
	}
	var largest *uint64
	for _, at := range a.Positions {
		pool, _ := v.Pools.Get(at.Pool)
		penalty := pool.Param.Bonus - min(pool.Param.Bonus, 10_000)
		if !at.Supply.IsZero() && pool.Param.LT > 0 && (largest == nil || penalty > *largest) {
			largest = &penalty
		}
	}
	return largest
}
