package lending

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// A crash can close a pool to new supply just when liquidators need to bring money. From protocol version 5 on, their
// suspended deposits can therefore pay for a liquidation. Like a repayment, that turns debt into cash and mints no shares.

// SuspendedForLiquidations returns the part of an account's suspended balance that can pay for a liquidation now.
// Nothing can pay while its asset is halted, because the coins may be missing. A freeze does not matter: the balance
// could repay debt anyway, and a pause stops liquidations if the asset is worthless.
func (s *State) SuspendedForLiquidations(id core.AccountID, pool string) fixed.Int {
	held := s.Suspense.At(id + "/" + pool)
	switch {
	case held.Amount.IsZero() || s.Host.HaltOf(pool) != "" || s.Pledged(id, pool) || s.BarsClaims(id):
		return fixed.Int{}
	case !s.Has(core.FrozenLiquidations):
		return s.legacySuspendedForLiquidations(id, pool, held)
	}
	return excessOver(held.Amount, s.Host.UnfinalCredit(id).In(pool)) // A reversal takes the suspended balance first.
}

// spendSuspended moves the part of a liquidator's payment that their suspended balance makes to the pool's cash, and
// returns it. The caller takes the rest from their supply. Supply pays first, which makes room under both limits,
// unless a debt or a deficit limit may bind it.
func (s *State) spendSuspended(id core.AccountID, pool string, payment fixed.Int) Suspended {
	a, p, _ := s.Book(id, pool)
	if !a.Indebted() && !p.Impaired.Open {
		payment = excessOver(payment, sharesWorth(a.Position(pool).Supply, &p))
	}
	spent, key := payment.Min(s.SuspendedForLiquidations(id, pool)), id+"/"+pool
	if spent.IsZero() {
		return Suspended{}
	}
	held := s.Suspense.At(key)
	held.Amount, p.Suspended, p.Cash = excessOver(held.Amount, spent), excessOver(p.Suspended, spent), saturatingSum(p.Cash, spent)
	s.Pools.Put(pool, p)
	if s.Suspense.Put(key, held); held.Amount.IsZero() {
		s.Suspense.Delete(key)
	}
	return Suspended{Amount: spent, Reason: held.Reason}
}
