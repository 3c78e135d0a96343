package lending

import (
	"fmt"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// If a pool's insurance and bonds cannot cover a loss, bonds in other pools take the rest over as debt, each down
// to a health factor of 1. Depositors lose nothing while these suffice. The debt is an ordinary one: a new bond of
// the same member in the owed asset repays it first, and otherwise a liquidator does, for a part of the bond.
//
// The alternative is to socialize the loss and give depositors parts of those bonds
// (spec: committee §8). They would then receive assets that they did not lend, all balances at that
// moment would have to be kept forever, and operators could not redeem their bonds.

// TakeOver converts the rest of a loss from a pool's Deficit into debt of the bonds in other pools.
func (x *Execution) TakeOver(pool string, loss fixed.Int) {
	x.takeOver(pool, loss, x.State.MayTakeOver)
}

func (x *Execution) takeOver(pool string, loss fixed.Int, mayTakeOver func(id core.AccountID, pool string) fixed.Int) {
	s := x.State
	type bearer struct {
		id   core.AccountID
		most fixed.Int
	}
	var c fixed.Calc
	var bearers []bearer
	var all fixed.Int
	for id, b := range s.Bonds.All() {
		if most := mayTakeOver(id, pool); b.Pool != pool && !most.IsZero() {
			bearers, all = append(bearers, bearer{id, most}), c.Add(all, most)
		}
	}
	for _, b := range bearers {
		part := c.MulDivCeil(loss, b.most, all).Min(b.most).Min(loss)
		loss, all = c.Sub(loss, part), c.Sub(all, b.most)
		if part.IsZero() {
			continue
		}
		a, p, _ := s.Book(b.id, pool)
		at := a.Position(pool)
		owes := c.MulDivCeil(part, fixed.Ray, p.BorrowIndex)
		at.Debt, p.DebtShares, p.Deficit = c.Add(at.Debt, owes), c.Add(p.DebtShares, owes), c.Sub(p.Deficit, part)
		if code := s.Store(&c, a, at, p.mend(s.Params.FreezeDeficitBps)); code != core.OK {
			panic(fmt.Sprintf("bond %s takes over %s %s: %s", b.id, part, pool, code))
		}
		x.Emit(core.Event{Name: "bond-owes", Account: s.Bonds.At(b.id).Owner, Asset: pool, Amount: part.String()})
	}
}

// MayTakeOver returns the further debt in a pool that leaves a bond at a health factor of 1, at
// cautious prices. It returns zero if a price is stale.
func (s *State) MayTakeOver(id core.AccountID, pool string) fixed.Int {
	if s.Fresh(s.Accounts.At(id), s.Params.PriceMaxAge, pool) != core.OK {
		return fixed.Int{}
	}
	return s.roomForDebt(id, pool)
}

// roomForDebt is MayTakeOver at the last prices, however old they are.
func (s *State) roomForDebt(id core.AccountID, pool string) fixed.Int {
	legs, code := s.Legs(s.Accounts.At(id), Cautious)
	if code != core.OK {
		return fixed.Int{}
	}
	h, err := SumUp(legs)
	if err != nil || !h.Healthy() {
		return fixed.Int{}
	}
	p := s.Pools.At(pool)
	price := s.Quote(&p, s.Prices.At(pool), Cautious).Empty.High
	var c fixed.Calc
	room := c.Wide(h.SumLT.Sub(h.Debt()))
	most := c.Narrow(fixed.WideFloor(room, c.Pow10(p.Decimals).Wide(), fixed.Product(price, fixed.Bps)))
	if c.Err() != nil {
		return fixed.Int{}
	}
	return most
}

// PayOwed uses a member's new bond in a pool to repay what the member's other bonds owe to that pool.
func (x *Execution) PayOwed(m core.MemberID, pool string) core.Code {
	s, from := x.State, x.State.BondID(m, pool)
	for id, b := range s.Bonds.All() {
		if b.Member != m || s.Accounts.At(id).Position(pool).Debt.IsZero() {
			continue
		}
		if code := s.MoveSupply(from, id, pool, s.SupplyShares(from, pool)); code != core.OK {
			return code
		}
		paid, code := s.RepayFromSupply(id, pool, fixed.Int{}, true)
		if code != core.OK {
			return code
		}
		if code := s.MoveSupply(id, from, pool, s.SupplyShares(id, pool)); code != core.OK {
			return code
		}
		x.Emit(core.Event{Name: "repaid-from-supply", Account: b.Owner, Asset: pool, Amount: paid.String()})
		if s.SupplyShares(from, pool).IsZero() {
			break
		}
	}
	return core.OK
}
