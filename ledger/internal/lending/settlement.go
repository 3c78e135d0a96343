package lending

import (
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// Events of an account that guardians have paid.
const (
	EventClaimSettled  = "claim-settled"  // supply that the account gave up for the payment
	EventClaimOverpaid = "claim-overpaid" // debt for the part of the payment that its supply did not cover
)

// SettleClaim takes supply worth a payment of the guardians from an account, the same fraction in
// every pool. What the supply does not cover becomes debt in the pool of the asset that was paid.
// The prices are in USD · 10⁸ by pool. The caller syncs the pools and refreshes the rates.
func (x *Execution) SettleClaim(id core.AccountID, paidIn string, amount fixed.Int, prices map[string]fixed.Int) core.Code {
	s := x.State
	var c fixed.Calc
	unit := c.Pow10(s.Pools.At(paidIn).Decimals)
	paid, positions := c.MulDivFloor(amount, prices[paidIn], unit), s.Accounts.At(id).Positions
	var held fixed.Int
	for _, at := range positions {
		p := s.Pools.At(at.Pool)
		held = c.Add(held, c.MulDivFloor(c.MulDivFloor(at.Supply, p.SupplyIndex, fixed.Ray), prices[at.Pool], c.Pow10(p.Decimals)))
	}
	for _, pool := range s.Pools.Keys() {
		shares := s.SupplyShares(id, pool)
		if paid.Less(held) {
			shares = c.MulDivCeil(shares, paid, held)
		}
		if shares.IsZero() || prices[pool].IsZero() {
			continue
		}
		if code := x.surrender(&c, id, pool, shares); code != core.OK {
			return code
		}
	}
	// Dust comes from rounding. An account without a deposit may be evicted, so it must not owe anything.
	missing := c.MulDivFloor(c.Sub(paid, held.Min(paid)), unit, prices[paidIn])
	if !fixed.New(s.Params.MinCoin).Less(missing) || !s.Accounts.At(id).Credited {
		return core.CodeOf(&c)
	}
	return x.oweTreasury(&c, id, paidIn, missing)
}

// surrender takes SupplyShares from an account. They reduce the pool's Deficit first, because the
// treasury pays for losses before depositors do, and the rest goes to the treasury.
func (x *Execution) surrender(c *fixed.Calc, id core.AccountID, pool string, shares fixed.Int) core.Code {
	s := x.State
	a, p, _ := s.Book(id, pool)
	at := a.Position(pool)
	amount := c.MulDivFloor(shares, p.SupplyIndex, fixed.Ray)
	mended := amount.Min(p.Deficit)
	at.Supply, p.SupplyShares, p.Deficit = c.Sub(at.Supply, shares), c.Sub(p.SupplyShares, shares), c.Sub(p.Deficit, mended)
	p.TreasuryShares = c.Add(p.TreasuryShares, c.Sub(shares, c.MulDivCeil(mended, fixed.Ray, p.SupplyIndex)))
	x.Emit(core.Event{Name: EventClaimSettled, Account: id, Asset: pool, Amount: amount.String()})
	return s.Store(c, a, at, p.mend(s.Params.FreezeDeficitBps))
}

// oweTreasury makes an account owe an amount to a pool's treasury. The debt has no collateral, so
// it does not reduce the Deficit: a write-off then only takes back what the treasury gained.
func (x *Execution) oweTreasury(c *fixed.Calc, id core.AccountID, pool string, amount fixed.Int) core.Code {
	s := x.State
	a, p, _ := s.Book(id, pool)
	at := a.Position(pool)
	s.AddDebt(c, id, &at, &p, amount)
	p.TreasuryShares = c.Add(p.TreasuryShares, c.MulDivFloor(amount, fixed.Ray, p.SupplyIndex))
	x.Emit(core.Event{Name: EventClaimOverpaid, Account: id, Asset: pool, Amount: amount.String()})
	return s.Store(c, a, at, p)
}
