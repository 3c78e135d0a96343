package lending

import (
	"fmt"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// RepayForBorrower repays an amount of a borrower's debt with a liquidator's funds. It returns the part that their
// suspended balance has paid, and the pool's impairment if the rest has counted against their deficit limit, or else 0.
//
// The coins of that part may have to be given back, so they are locked like those of a queued withdrawal: they back the
// pool's shares, but cannot be borrowed or withdrawn. The caller ends that with ReleaseRepayment or UndoRepayment.
func (s *State) RepayForBorrower(actor, borrower core.AccountID, pool string, amount fixed.Int) (held Suspended, impairment uint64, code core.Code) {
	held = s.spendSuspended(actor, pool, amount)
	liquidator, p, _ := s.Book(actor, pool)
	debtor := s.Accounts.At(borrower)
	own, owed := liquidator.Position(pool), debtor.Position(pool)
	var c fixed.Calc
	p.Cash, p.Reserved, p.Locked.Amount = c.Sub(p.Cash, held.Amount), c.Add(p.Reserved, held.Amount), c.Add(p.Locked.Amount, held.Amount)
	fromSupply := c.Sub(amount, held.Amount)
	burnt, cleared := c.MulDivCeil(fromSupply, fixed.Ray, p.SupplyIndex), owed.Debt
	if amount != s.Owed(borrower, pool) {
		cleared = c.MulDivFloor(amount, fixed.Ray, s.DebtIndex(borrower, &p))
	}
	if own.Supply.Less(burnt) {
		return held, 0, core.InsufficientBalance
	}
	if left, limited := s.MayWithdraw(liquidator, p); limited && left.Less(fromSupply) {
		return held, 0, core.DeficitLimit
	}
	liquidator, err := Withdrew(liquidator, p, fromSupply)
	if err != nil {
		return held, 0, core.Arith
	}
	if p.Impaired.Open {
		impairment = p.Impaired.Epoch
	}
	own.Supply, p.SupplyShares = c.Sub(own.Supply, burnt), c.Sub(p.SupplyShares, burnt)
	s.burnDebt(&c, borrower, &owed, &p, cleared)
	s.Accounts.Put(borrower, debtor.WithPosition(owed))
	if code := s.Store(&c, liquidator, own, p); code != core.OK {
		return held, 0, code
	}
	return held, impairment, s.ActorGates(actor)
}

// ReleaseRepayment adds the coins that RepayForBorrower has locked to the pool's cash.
func (s *State) ReleaseRepayment(pool string, held fixed.Int) {
	if held.IsZero() {
		return
	}
	s.Sync()
	p := s.Pools.At(pool)
	p.Cash, p.Reserved, p.Locked.Amount = saturatingSum(p.Cash, held), excessOver(p.Reserved, held), excessOver(p.Locked.Amount, held)
	s.Pools.Put(pool, p)
	s.RefreshRates()
}

// UndoRepayment reverses RepayForBorrower at the current indices, regardless of the pool's caps and flags.
func (s *State) UndoRepayment(actor, borrower core.AccountID, pool string, amount fixed.Int, held Suspended, impairment uint64) {
	s.Sync()
	liquidator, p, _ := s.Book(actor, pool)
	debtor := s.Accounts.At(borrower)
	own, owed := liquidator.Position(pool), debtor.Position(pool)
	var c fixed.Calc
	p.Reserved, p.Locked.Amount = c.Sub(p.Reserved, held.Amount), c.Sub(p.Locked.Amount, held.Amount)
	fromSupply := c.Sub(amount, held.Amount)
	minted := c.MulDivFloor(fromSupply, fixed.Ray, p.SupplyIndex)
	own.Supply, p.SupplyShares = c.Add(own.Supply, minted), c.Add(p.SupplyShares, minted)
	s.AddDebt(&c, borrower, &owed, &p, amount)
	s.Accounts.Put(borrower, debtor.WithPosition(owed))
	code := s.Store(&c, liquidator, own, p)
	if code == core.OK {
		code = s.Suspend(actor, pool, held.Amount, held.Reason)
	}
	if code != core.OK { // The pool has held these amounts before.
		panic(fmt.Sprintf("refund the liquidator of account %s: %s", borrower, code))
	}
	if impairment == p.Impaired.Epoch {
		s.returned(core.Outflow{ID: p.Impaired.First, Account: actor, Asset: pool}, fromSupply)
	}
	s.RefreshRates()
}
