package ledger

import (
	"fmt"

	"github.com/coffer-network/coffer/ledger/fixed"
)

// What insurance and bonds of a pool leave of a loss, bonds in other coins take over as
// debt, each as far as it could borrow. So no depositor loses anything while they suffice.
// Such a debt is like any other: who locks the coin that is owed as a bond of the same
// member pays it first, and else a liquidator does, for a part of the bond.
//
// Why not spread the loss first and give depositors parts of those bonds (spec: committee
// §8): they would get coins that they did not lend, what everybody held at that moment
// would have to be kept for ever, and an operator could not buy his bond free.

// takeOver has bonds in other pools owe what is left of a pool's Deficit after a loss.
func (x *execution) takeOver(pool string, loss fixed.Int) {
	s := x.s
	type bearer struct {
		id   AccountID
		most fixed.Int
	}
	var c fixed.Calc
	var bearers []bearer
	var all fixed.Int
	for id, b := range s.Bonds.all() {
		if most := s.mayTakeOver(id, pool); b.Pool != pool && !most.IsZero() {
			bearers, all = append(bearers, bearer{id, most}), c.Add(all, most)
		}
	}
	for _, b := range bearers {
		part := c.MulDivCeil(loss, b.most, all).Min(b.most).Min(loss)
		loss, all = c.Sub(loss, part), c.Sub(all, b.most)
		if part.IsZero() {
			continue
		}
		a, p, _ := s.book(b.id, pool)
		at := a.Position(pool)
		owes := c.MulDivCeil(part, fixed.Ray, p.BorrowIndex)
		at.Debt, p.DebtShares, p.Deficit = c.Add(at.Debt, owes), c.Add(p.DebtShares, owes), c.Sub(p.Deficit, part)
		if code := s.store(&c, a, at, p.mend(s.Params.FreezeDeficitBps)); code != OK {
			panic(fmt.Sprintf("bond %s takes over %s %s: %s", b.id, part, pool, code))
		}
		x.emit(Event{Name: "bond-owes", Account: s.Bonds.at(b.id).Owner, Asset: pool, Amount: part.String()})
	}
}

// mayTakeOver is the debt in a pool with which a bond is still at HF 1, by the worse
// prices. Without fresh ones it is nothing.
func (s *State) mayTakeOver(id AccountID, pool string) fixed.Int {
	a := s.Accounts.at(id)
	if s.fresh(a, s.Params.PriceMaxAge, pool) != OK {
		return fixed.Int{}
	}
	legs, code := s.legs(a, cautious)
	if code != OK {
		return fixed.Int{}
	}
	h, err := sumUp(legs)
	if err != nil || !h.Healthy() {
		return fixed.Int{}
	}
	p := s.Pools.at(pool)
	price := s.quote(&p, s.Prices.at(pool), cautious).empty.High
	var c fixed.Calc
	room := c.Wide(h.SumLT.Sub(h.debt()))
	most := c.Narrow(fixed.WideFloor(room, c.Pow10(p.Decimals).Wide(), fixed.Product(price, fixed.Bps)))
	if c.Err() != nil {
		return fixed.Int{}
	}
	return most
}

// payOwed pays what other bonds of the member owe in a pool with its new bond there.
func (x *execution) payOwed(m MemberID, pool string) Code {
	s, from := x.s, x.s.BondID(m, pool)
	for id, b := range s.Bonds.all() {
		if b.Member != m || s.Accounts.at(id).Position(pool).Debt.IsZero() {
			continue
		}
		if code := s.moveSupply(from, id, pool, s.supplyShares(from, pool)); code != OK {
			return code
		}
		paid, code := s.repayFromSupply(id, pool, fixed.Int{}, true)
		if code != OK {
			return code
		}
		if code := s.moveSupply(id, from, pool, s.supplyShares(id, pool)); code != OK {
			return code
		}
		x.emit(Event{Name: "repaid-from-supply", Account: b.Owner, Asset: pool, Amount: paid.String()})
		if s.supplyShares(from, pool).IsZero() {
			break
		}
	}
	return OK
}
