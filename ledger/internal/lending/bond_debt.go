package lending

import (
	"fmt"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// What insurance and bonds of a pool leave of a loss, bonds in other coins take over as
// debt, each as far as it could borrow. So no depositor loses anything while they suffice.
// Such a debt is like any other: who locks the coin that is owed as a bond of the same
// member pays it first, and else a liquidator does, for a part of the bond.
//
// Why not spread the loss first and give depositors parts of those bonds (spec: committee
// §8): they would get coins that they did not lend, what everybody held at that moment
// would have to be kept for ever, and an operator could not buy his bond free.

// TakeOver has bonds in other pools owe what is left of a pool's Deficit after a loss.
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

// MayTakeOver is the debt in a pool with which a bond is still at HF 1, by the worse
// prices. Without fresh ones it is nothing.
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

// PayOwed pays what other bonds of the member owe in a pool with its new bond there.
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
