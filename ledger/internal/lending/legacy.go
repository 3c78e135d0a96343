package lending

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// This file has the rules for liquidators' funds and for losses that protocol version 6 has replaced.

// legacySuspendedForLiquidations admits, under version 5 only, a balance that the supply cap or the cover limit has suspended.
// Later deposits inherit that reason, so nothing pays while the pool is frozen.
func (s *State) legacySuspendedForLiquidations(id core.AccountID, pool string, held Suspended) fixed.Int {
	limited := held.Reason == string(core.SupplyCap) || held.Reason == string(core.Uncovered)
	if !s.Has(core.SuspendedLiquidations) || !limited || s.Pools.Row(pool).Frozen {
		return fixed.Int{}
	}
	return excessOver(held.Amount, s.Host.LegacyUnfinalDeposits(id, pool))
}

// legacyReason returns the reason of a suspended balance that grows. Under version 5 it stays SUPPLY_CAP, or
// dust would keep the balance from paying for liquidations.
func (s *State) legacyReason(key, reason string) string {
	if s.Has(core.SuspendedLiquidations) && !s.Has(core.FrozenLiquidations) && s.Suspense.At(key).Reason == string(core.SupplyCap) && reason != string(core.Uncovered) {
		return string(core.SupplyCap)
	}
	return reason
}

// legacyChargeLoss adds to the cost of a planned payout's refund the losses since its plan, which go to the treasury.
func (s *State) legacyChargeLoss(o core.Outflow, spent fixed.Int) (core.Outflow, fixed.Int) {
	lost := s.Shortfall(o)
	if !lost.IsZero() {
		s.returned(o, lost) // That part was not withdrawn either.
	}
	o.Netted = excessOver(o.Netted, lost)
	return o, saturatingSum(spent, lost.Min(excessOver(o.Gross, spent)))
}

// legacySpareShares is SpareShares for the versions in which an account with debt has none, except for a bond from version 4 on.
func (s *State) legacySpareShares(id core.AccountID, pool string) fixed.Int {
	a := s.Accounts.At(id)
	shares := a.Position(pool).Supply
	if !a.Indebted() {
		return shares
	}
	if !s.Has(core.IndebtedBonds) || !s.Bonds.Has(id) {
		return fixed.Int{}
	}
	h, code := s.WeighAccount(a, AsClosed)
	l := s.EmptyLeg(pool, AsClosed)
	var c fixed.Calc
	units := l.UnitsWorth(&c, c.MulDivCeil(h.DebtValue, fixed.Bps, fixed.New(l.LT)))
	needed := c.MulDivCeil(units, fixed.Ray, s.Pools.At(pool).SupplyIndex)
	if code != core.OK || c.Err() != nil || shares.Less(needed) {
		return fixed.Int{}
	}
	return c.Sub(shares, needed)
}
