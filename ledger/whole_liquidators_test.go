package ledger_test

import (
	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// This file has the operations and laws of the whole-ledger test for two rules that keep liquidations possible:
// suspended balances can pay for them, and a withdrawal cannot leave a dust loan.

const (
	reachedSuspendedPays   = "a suspended balance pays for the liquidation of a pooled loan"
	reachedSuspendedSeizes = "a suspended balance pays for the liquidation of an escrow loan"
	reachedSuspendedAgain  = "the refund of a liquidation is suspended again"
	reachedDustRejected    = "a withdrawal that would leave a dust loan is rejected"
)

var liquidationGoals = []string{reachedSuspendedPays, reachedDustRejected}

// latecomer returns a new user with little or no supply, whose large deposit arrives while the pool is at its supply cap.
func (w *wholeWorld) latecomer(pool string) wholeUser {
	u, _ := w.openAs(ETHWallet(1_000 + int(w.next())).ID)
	w.users = append(w.users, u)
	if w.oneIn(2) {
		w.supply(u.id, pool, w.worth(pool, 50))
		w.settle()
	}
	usual := At(&w.s.Pools, pool).Param.SupplyCap
	w.carry(SetProposal(pool, "supply_cap", w.worth(pool, 1_000).String()))
	w.supply(u.id, pool, w.worth(pool, 10_000))
	w.settle()
	if !w.oneIn(4) {
		w.carry(SetProposal(pool, "supply_cap", usual.String()))
	}
	return u
}

// liquidateAsLatecomer has a latecomer liquidate a new loan, with or without a loss.
func (w *wholeWorld) liquidateAsLatecomer() {
	l, ok := w.newLoan()
	if !ok {
		return
	}
	l.lender = w.latecomer(l.debt)
	usual := w.prices[l.collateral]
	l.scalePrice(pickOne[uint64](w, 850, 400))
	w.pass(65_000)
	l.seizeAll()
	w.prices[l.collateral] = usual
}

// checkSuspendedPayment returns what a liquidation has taken from a suspended balance, and verifies that it could.
func (w *wholeWorld) checkSuspendedPayment(before *State, id AccountID, pool, goal string) fixed.Int {
	held := At(&before.Suspense, id+"/"+pool)
	paid := LessOrZero(held.Amount, At(&w.s.Suspense, id+"/"+pool).Amount)
	if paid.IsZero() {
		return paid
	}
	limited := held.Reason == string(SupplyCap) || held.Reason == string(Uncovered)
	if !w.s.Has(core.SuspendedLiquidations) || !limited && !w.s.Has(core.FrozenLiquidations) {
		w.fail("a balance that no limit has suspended pays for a liquidation", "%s of %+v", paid, held)
	}
	w.reached[goal] = true
	return paid
}

// checkLiquidatorsFunds verifies that a suspended balance and supply together pay exactly for a pooled loan's liquidation.
func (w *wholeWorld) checkLiquidatorsFunds(before *State, u wholeUser, r Result) {
	for _, e := range r.Events {
		if e.Name != EventLiquidated {
			continue
		}
		l := Must(ParseLiquidation(e.Note))
		paid := w.checkSuspendedPayment(before, u.id, l.DebtPool, reachedSuspendedPays)
		if paid != l.FromSuspended {
			w.fail("a liquidation records another payment than it takes", "%s, want %s", l.FromSuspended, paid)
		}
		if !paid.IsZero() && l.DebtPool != l.CollPool && len(bookings(r)) == 0 { // Nothing else has changed the supply.
			w.checkSupplyMoved("a liquidator pays another amount than the debt falls by", before, w.s, u.id, l.DebtPool, Must(fixed.Sub(l.Seizure.Repaid, paid)))
		}
	}
}

// checkRemainingCollateral verifies that an accepted withdrawal has left a debtor collateral worth the minimum loan.
func (w *wholeWorld) checkRemainingCollateral(u wholeUser, code Code) {
	if code == BelowMinCollateral {
		if w.reached[reachedDustRejected] = true; !w.s.Has(core.MinCollateral) || !w.owes(u) {
			w.fail("a withdrawal is wrongly rejected as leaving a dust loan", "%+v", At(&w.s.Accounts, u.id).Positions)
		}
	}
	if code != OK || !w.s.Has(core.MinCollateral) || !w.owes(u) {
		return
	}
	var collateral, least fixed.Int
	for _, at := range At(&w.s.Accounts, u.id).Positions {
		if collateral = AddCapped(collateral, w.usd(at.Pool, w.finalSupply(u.id, at.Pool))); !at.Debt.IsZero() {
			least = least.Max(w.usd(at.Pool, At(&w.s.Pools, at.Pool).Param.MinBorrow))
		}
	}
	if collateral.Less(least) {
		w.fail("a withdrawal leaves a dust loan", "the collateral is worth %s, want %s", collateral, least)
	}
}
