package ledger

import "github.com/coffer-network/coffer/ledger/fixed"

// countFeeAsCollateral lowers what a simple loan still waits for by the fee of a deposit, so
// that sending exactly the collateral that was signed grants the loan.
func (s *State) countFeeAsCollateral(in Inflow) {
	l, ok := s.Loans.get(in.Account)
	if ok && !in.Fee.IsZero() && l.Phase == LoanWaiting && l.CollateralPool == in.Asset {
		l.Fees = must(fixed.Add(l.Fees, in.Fee)).Min(l.Collateral)
		s.Loans.put(in.Account, l)
	}
}
