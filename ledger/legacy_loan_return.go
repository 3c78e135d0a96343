package ledger

import (
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// This file has the rules by which returns gave up before protocol version 6.

// legacyDust is isDust before protocol version 6.
func (s *State) legacyDust(l Loan, leg returnTerms, held fixed.Int, code Code) bool {
	// The signed collateral is larger than its fee limit, so a fee spike never makes it dust.
	dust := code == BelowMin || code == FeeTooHigh && !leg.maxFee.Less(held)
	if l.IsUnsigned() && code == FeeTooHigh { // Its owner may be unable to withdraw collateral once fees have fallen.
		dust = held.Less(s.Pools.at(leg.pool).Param.MinSupply) || dust && leg.pool != l.CollateralPool
	}
	return dust
}

// returnLoan gives back what came in of the collateral's asset, supplied or in
// suspense. What is too little to be sent stays the wallet's to withdraw or
// claim. Once sent, it is not sent again if the payment fails: never an
// automatic second payment (spec: lending §11.4).
func (x *execution) returnLoan(id AccountID, l Loan) Code {
	if last := x.s.payoutState(l, l.Part); l.Part != 0 && last != Paid {
		if last != Refunded {
			return OutflowCap // one part at a time
		}
		return x.endReturn(id, l)
	}
	to := must(address.SplitCAIP10(l.RefundTo))
	lendingOf(x.s).Sync()
	pool := x.s.Pools.at(l.CollateralPool)
	supplied, err := fixed.MulDivFloor(lendingOf(x.s).SupplyShares(id, l.CollateralPool), pool.SupplyIndex, fixed.Ray)
	if err != nil {
		return Arith
	}
	suspended := x.s.Suspense.at(id + "/" + l.CollateralPool).Amount
	for _, part := range []struct {
		kind OutflowKind
		held fixed.Int
	}{{OutflowWithdraw, supplied}, {OutflowRefund, suspended}} {
		if part.held.IsZero() {
			continue
		}
		p := payouts.Payment{Kind: part.kind, Account: id, Pool: l.CollateralPool, To: to, Amount: x.s.returnablePart(l.CollateralPool, part.held)}
		p.Max, p.MaxFee = p.Amount == part.held, l.RefundFee.Min(halfOf(p.Amount))
		var o Outflow
		code := x.try(func(x *execution) (code Code) {
			o, code = x.payouts().PayOut(p)
			return code
		})
		if code == OK && !p.Max {
			l.Part, l.Code = o.ID, OutflowCap
			x.s.Loans.put(id, l)
			return OK
		}
		// Anybody can send dust, so the fee of the smaller part does not hold back the larger one.
		dust := x.s.Version >= 3 && code == FeeTooHigh && part.held.Less(supplied.Max(suspended))
		if code != OK && code != BelowMin && !dust {
			return code
		}
	}
	return x.endReturn(id, l)
}

func (x *execution) endReturn(id AccountID, l Loan) Code {
	l.Phase, l.Code, l.Part = LoanReturned, "", 0
	x.s.Loans.put(id, l)
	x.s.LoansReady.delete(id)
	x.emit(Event{Name: "loan-returned", Account: id, Asset: l.CollateralPool})
	return OK
}
