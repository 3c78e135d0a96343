package ledger

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/lending"
)

// The cover limit admits only as much supply as the external bonds cover. Thieves can be
// depositors, and every claim beyond the bonds would dilute those of their victims.

// FullCoverBps is the theft cover from which the external bonds can pay every claim.
const FullCoverBps = core.BpsScale

// TheftCoverBps is TheftCover as a part of the funds that it has to cover, tenfold at most.
func (s *State) TheftCoverBps() uint64 { return s.theftCoverWith(s.coverBasis(), "", fixed.Int{}) }

// theftCoverWith is TheftCoverBps on a basis, after a further amount has been supplied to a pool.
func (s *State) theftCoverWith(basis coverBasis, pool string, amount fixed.Int) uint64 {
	if s.Has(core.CoverLimit) && pool != "" && s.Prices.at(pool).High.IsZero() {
		return 0 // Otherwise any amount would fit until the asset has its first price.
	}
	var c fixed.Calc
	exposed, cover := s.exposure(&c, pool, amount), s.theftCover(basis)
	if exposed.IsZero() && !cover.IsZero() && (!s.Has(core.CoverLimit) || c.Err() == nil) {
		return core.MaxCoverBps
	}
	if s.Has(core.CoverLimit) && c.Err() == nil && fixed.Product(exposed, fixed.New(core.MaxCoverBps)).Less(fixed.Product(cover, fixed.Bps)) {
		return core.MaxCoverBps // For a dust amount, the ratio does not fit in 64 bits.
	}
	return min(lending.PartBps(&c, cover, exposed), core.MaxCoverBps)
}

// exposure is the value that the external bonds have to cover, in USD · 10⁸, after a further
// amount has been supplied to a pool.
//
// From protocol version 4 on, it bounds the claims after a theft: all supply, the treasuries, and
// the open withdrawals and collections, which become supply again if they fail. A loan therefore frees no room,
// and suspense, which has no claim, takes none. Earlier versions count the coins in custody.
func (s *State) exposure(c *fixed.Calc, pool string, amount fixed.Int) (value fixed.Int) {
	for id, p := range s.Pools.rw.Rows() {
		var units fixed.Int
		if !s.Has(core.CoverLimit) {
			units = c.Add(c.Add(p.Cash, p.Reserved), p.Suspended)
		} else {
			supplied := c.MulDivCeil(c.Add(p.SupplyShares, p.TreasuryShares), p.SupplyIndex, fixed.Ray)
			units = c.Add(supplied, c.Narrow(s.Outflows.rw.Withdrawals(id), nil))
			units = c.Add(units, s.awaitingCollection(id))
		}
		if id == pool {
			units = c.Add(units, amount)
		}
		value = c.Add(value, c.MulDivCeil(units, s.Prices.at(id).High, c.Pow10(p.Decimals)))
	}
	return value
}

// CoverRoom returns the value that can still be supplied under the cover limit, in USD · 10⁸.
// All pools share it. It returns false if the cluster has no such limit.
func (s *State) CoverRoom() (value fixed.Int, limited bool) {
	if s.Params.TheftCoverBps == 0 {
		return fixed.Int{}, false
	}
	var c fixed.Calc
	most := c.MulDivFloor(s.TheftCover(), fixed.Bps, fixed.New(s.Params.TheftCoverBps))
	exposed := s.synced("").exposure(&c, "", fixed.Int{})
	if c.Err() != nil {
		return fixed.Int{}, true
	}
	return subFloored(most, exposed), true
}

// CoverRoomIn is CoverRoom in base units of a pool's asset. It is zero while the asset has no price.
func (s *State) CoverRoomIn(pool string) (units fixed.Int, limited bool) {
	value, limited := s.CoverRoom()
	var c fixed.Calc
	if units = c.MulDivFloor(value, c.Pow10(s.Pools.at(pool).Decimals), s.Prices.at(pool).High); c.Err() != nil {
		return fixed.Int{}, limited
	}
	return units, limited
}

// Insured reports whether the external bonds can pay every claim, and the cover limit keeps it so.
// Without that limit, thieves could dilute the claims with a deposit just before their theft.
// From protocol version 5 on, the guardians must also be watching.
func (s *State) Insured() bool {
	return s.Has(core.CoverLimit) && min(s.Params.TheftCoverBps, s.TheftCoverBps()) >= FullCoverBps &&
		(!s.Has(core.GuardianHeartbeats) || s.GuardiansWatching())
}
