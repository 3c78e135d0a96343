package ledger

import "fmt"

// From protocol version 3 on, a simple loan that waits for its owner leaves LoansReady and is examined once an hour, or
// when coins arrive. Loans that hold only dust then do not delay a loan that waits for a block or a price.

// loanDeferMillis is long enough to examine 100,000 deferred loans at maxLoansLooked per 15 s accrual.
const loanDeferMillis = 3_600_000

// waitsForOwner reports whether a check that failed with code will keep failing until the loan's
// owner or a depositor acts, or for a long time.
func (s *State) waitsForOwner(id AccountID, l Loan, code Code) bool {
	switch {
	case code == DestinationRefused || code == DestinationNotList:
		return true
	case l.Phase == LoanOver: // Dust is never worth the fee of its return.
		return code == FeeTooHigh
	}
	return code == InsufficientBalance && !s.LoanMissing(id).IsZero()
}

// deferLoan moves a loan from LoansReady to LoansDeferred.
func (s *State) deferLoan(id AccountID) {
	l := s.Loans.at(id)
	if l.Due = s.Millis + loanDeferMillis; l.Phase == LoanWaiting {
		l.Due = min(l.Due, l.Until+1)
	}
	s.Loans.put(id, l)
	s.LoansReady.delete(id)
	s.LoansDeferred.put(idleKey(l.Due, id), id)
}

// resumeLoan puts an open loan in LoansReady, whether it was deferred or not.
func (s *State) resumeLoan(id AccountID) {
	l := s.Loans.at(id)
	if l.Due != 0 {
		s.LoansDeferred.delete(idleKey(l.Due, id))
		l.Due = 0
		s.Loans.put(id, l)
	}
	s.LoansReady.put(id, l.Until)
}

// lookAtDeferredLoans looks at the deferred loans that are due. One whose return fails
// again is deferred again whatever the reason, so that a halt does not wake them all.
func (x *execution) lookAtDeferredLoans() {
	s := x.s
	for range maxLoansLooked {
		_, id, ok := s.LoansDeferred.first()
		if !ok || s.Loans.at(id).Due > s.Millis {
			return
		}
		over := s.Loans.at(id).Phase == LoanOver
		s.resumeLoan(id)
		if x.lookAtLoan(id); over && s.LoansReady.has(id) {
			s.deferLoan(id)
		}
	}
}

// checkDeferredLoans verifies that LoansDeferred names only loans that are deferred.
func (s *State) checkDeferredLoans() error {
	for key, id := range s.LoansDeferred.All() {
		if l := s.Loans.at(id); l.Due == 0 || key != idleKey(l.Due, id) || s.Version < 3 {
			return fmt.Errorf("loan %s is deferred as %s, and due at %d", id, key, l.Due)
		}
	}
	return nil
}
