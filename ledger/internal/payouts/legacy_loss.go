package payouts

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// legacyKeepPlannedValue follows the socialization of a Deficit under protocol version 5. Accounts have paid for the payouts
// that were planned under the deficit limit, so the shares of those keep their value, or a refund would charge them again.
func (s *State) legacyKeepPlannedValue(before lending.Pool) core.Code {
	if !before.Impaired.Open {
		return core.OK
	}
	var c fixed.Calc
	pool := before.Param.Asset
	for _, id := range s.Outflows.Keys() {
		if o := s.Outflows.At(id); id >= before.Impaired.First && o.Asset == pool && o.Reserves() && !o.Shares.IsZero() && !o.Locks() {
			o.Shares = c.MulDivCeil(o.Shares, before.SupplyIndex, s.Pools.Row(pool).SupplyIndex)
			s.Outflows.Put(id, o)
		}
	}
	return core.CodeOf(&c)
}
