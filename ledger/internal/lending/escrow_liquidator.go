package lending

import (
	"fmt"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// RepayForBorrower repays an amount of a borrower's debt with a liquidator's supply, which moves no cash. It
// returns the pool's impairment if the amount has counted against the liquidator's deficit limit, and otherwise 0.
func (s *State) RepayForBorrower(actor, borrower core.AccountID, pool string, amount fixed.Int) (impairment uint64, code core.Code) {
	liquidator, p, _ := s.Book(actor, pool)
	debtor := s.Accounts.At(borrower)
	own, owed := liquidator.Position(pool), debtor.Position(pool)
	var c fixed.Calc
	burnt, cleared := c.MulDivCeil(amount, fixed.Ray, p.SupplyIndex), owed.Debt
	if amount != s.Owed(borrower, pool) {
		cleared = c.MulDivFloor(amount, fixed.Ray, s.DebtIndex(borrower, &p))
	}
	if own.Supply.Less(burnt) {
		return 0, core.InsufficientBalance
	}
	if left, limited := s.MayWithdraw(liquidator, p); limited && left.Less(amount) {
		return 0, core.DeficitLimit
	}
	liquidator, err := Withdrew(liquidator, p, amount)
	if err != nil {
		return 0, core.Arith
	}
	if p.Impaired.Open {
		impairment = p.Impaired.Epoch
	}
	own.Supply, p.SupplyShares = c.Sub(own.Supply, burnt), c.Sub(p.SupplyShares, burnt)
	s.burnDebt(&c, borrower, &owed, &p, cleared)
	s.Accounts.Put(borrower, debtor.WithPosition(owed))
	if code := s.Store(&c, liquidator, own, p); code != core.OK {
		return 0, code
	}
	return impairment, s.ActorGates(actor)
}

// UndoRepayment reverses RepayForBorrower at the current indices, regardless of the pool's caps and flags.
func (s *State) UndoRepayment(actor, borrower core.AccountID, pool string, amount fixed.Int, impairment uint64) {
	s.Sync()
	liquidator, p, _ := s.Book(actor, pool)
	debtor := s.Accounts.At(borrower)
	own, owed := liquidator.Position(pool), debtor.Position(pool)
	var c fixed.Calc
	minted := c.MulDivFloor(amount, fixed.Ray, p.SupplyIndex)
	own.Supply, p.SupplyShares = c.Add(own.Supply, minted), c.Add(p.SupplyShares, minted)
	s.AddDebt(&c, borrower, &owed, &p, amount)
	s.Accounts.Put(borrower, debtor.WithPosition(owed))
	if code := s.Store(&c, liquidator, own, p); code != core.OK { // The pool has held these amounts before.
		panic(fmt.Sprintf("refund the liquidator of account %s: %s", borrower, code))
	}
	if impairment == p.Impaired.Epoch {
		s.returned(core.Outflow{ID: p.Impaired.First, Account: actor, Asset: pool}, amount)
	}
	s.RefreshRates()
}
