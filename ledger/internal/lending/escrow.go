package lending

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/accounts"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// The account of an escrow loan has debt and no supply. Its collateral is in no pool, so Legs adds a leg for it, at
// the price of the Bitcoin pool. Whatever would become its supply is suspended instead, because the guardians judge
// the loan by its coins and its debt alone.

// Escrowed is the collateral of an escrow loan.
type Escrowed struct {
	Account bool // the account belongs to an escrow loan, whatever its phase
	Secures bool // the coins are collateral, and the other fields are set
	Sats    uint64
	Backs   string // the pool whose debt a collection could still repay, or ""

	LTV, LT, Bonus uint64 // bps
}

// owesBesideEscrow reports whether an escrow loan's account has debt for which its coins cannot be collected, such
// as that of a reversed deposit, or what a liquidation has left.
func (s *State) owesBesideEscrow(a accounts.Account) bool {
	e := s.Host.Escrowed(a.ID)
	return e.Account && slices.ContainsFunc(a.Positions, func(at accounts.Position) bool { return !at.Debt.IsZero() && at.Pool != e.Backs })
}

// payFromSuspense takes a fee from an account that cannot have supply.
func (s *State) payFromSuspense(id core.AccountID, pool string, fee fixed.Int) core.Code {
	if s.BarsClaims(id) {
		return core.HasDebt
	}
	switch taken, code := s.ClaimUpTo(id, pool, fee); {
	case code != core.OK:
		return code
	case taken != fee:
		return core.InsufficientBalance
	}
	return s.OutflowDone(pool, fee)
}

// escrowPool is the pool whose price values the coins of an escrow.
const escrowPool = "btc"

// escrowHeight returns the height of the chain by whose blocks escrow loans accrue.
func (s *State) escrowHeight() uint64 { return s.Tips.At(core.Bitcoin).Height }

// withEscrow appends the leg of an account's escrow, if it has one.
func (s *State) withEscrow(id core.AccountID, legs []Leg, how pricing) []Leg {
	e := s.Host.Escrowed(id)
	if !e.Secures {
		return legs
	}
	l := s.EmptyLeg(escrowPool, how)
	l.Supply, l.Collateral, l.LTV, l.LT, l.escrowBonus = fixed.New(e.Sats), fixed.New(e.Sats), e.LTV, e.LT, e.Bonus
	return append(legs, l)
}

// BonusOf returns the bonus, in bps, at which a leg's supply would be liquidated.
func (s *State) BonusOf(l *Leg) uint64 {
	if l.escrowBonus != 0 {
		return l.escrowBonus
	}
	return s.Pools.Row(l.Pool).Param.Bonus
}

// pricedPools returns the pools whose prices decide an account's health.
func (s *State) pricedPools(a accounts.Account) (pools []string) {
	for _, at := range a.Positions {
		pools = append(pools, at.Pool)
	}
	if s.Host.Escrowed(a.ID).Secures {
		pools = append(pools, escrowPool)
	}
	return pools
}

// securedByEscrow reports whether an account that the risk index has found is healthy with its escrow. The index
// knows only positions, so it finds every escrow loan each time.
func (s *State) securedByEscrow(id core.AccountID) bool {
	if !s.Host.Escrowed(id).Secures {
		return false
	}
	h, code := s.WeighAccount(s.Accounts.At(id), AsClosed)
	return code != core.OK || h.Healthy()
}

// EscrowLiquidationPrice returns the highest price of bitcoin at which an escrow loan is unhealthy, or nil if there is none.
func (s *State) EscrowLiquidationPrice(id core.AccountID) *fixed.Int {
	v := s.Host.Synced(id)
	legs, code := v.Legs(v.Accounts.At(id), AsClosed)
	if code != core.OK || !s.Host.Escrowed(id).Secures {
		return nil
	}
	return liquidationPrice(legs, len(legs)-1)
}

// Owed returns an account's debt in a pool at the last synced index, rounded up.
func (s *State) Owed(id core.AccountID, pool string) fixed.Int {
	debt, err := fixed.MulDivCeil(s.Accounts.At(id).Position(pool).Debt, s.DebtIndex(id, s.Pools.Row(pool)), fixed.Ray)
	if err != nil {
		return fixed.Max
	}
	return debt
}

// SparesEscrow returns the reason why the liquidation of an escrow loan has to wait, or OK. The grace periods of
// an unhealthy loan do not apply once it is due.
func (s *State) SparesEscrow(id core.AccountID, pool string, due bool) core.Code {
	if s.Pools.Row(pool).Paused || s.Pools.Row(escrowPool).Paused {
		return core.Paused
	}
	if !due {
		if code := s.spared(s.Accounts.At(id), pool, escrowPool, &QueuedPayouts{}); code != core.OK {
			return code
		}
	}
	return s.liquidationPriceCode(pool, escrowPool)
}
