package lending

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// leastCollateral returns the value of the collateral that a withdrawal must leave in an account, in USD · 10⁸.
// It is the largest MinBorrow among the pools in which the account has debt.
func (s *State) leastCollateral(c *fixed.Calc, id core.AccountID) (least fixed.Int) {
	for _, at := range s.Accounts.At(id).Positions {
		if !at.Debt.IsZero() {
			l := s.EmptyLeg(at.Pool, AsClosed)
			least = least.Max(c.Int(l.DebtValue(s.Pools.Row(at.Pool).Param.MinBorrow)))
		}
	}
	return least
}

// keepsLeastCollateral makes every loan tie up some capital, because each unhealthy loan slows the price rounds. It is
// not one of the Gates, so a falling price refunds no accepted payout because of it.
func (s *State) keepsLeastCollateral(id core.AccountID) core.Code {
	a := s.Accounts.At(id)
	if !s.Has(core.MinCollateral) || !a.Indebted() {
		return core.OK
	}
	h, code := s.WeighAccount(a, AsClosed)
	if code != core.OK {
		return code
	}
	var c fixed.Calc
	if h.CollValue.Less(s.leastCollateral(&c, id)) {
		return core.BelowMinCollateral
	}
	return core.CodeOf(&c)
}
