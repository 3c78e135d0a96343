package ledger

import (
	"fmt"

	"github.com/coffer-network/coffer/ledger/internal/core"
)

// From protocol version 6 on, pruning keeps the terms of a simple loan, and a deposit revives it for a refund. The
// record is smaller than the loan's addresses, which stay watched anyway, and it does not count toward MaxAccounts.

// prunedLoan is what revives a simple loan and its account.
type prunedLoan struct {
	Loan   Loan   `cbor:"1,keyasint"`
	Nonce  uint64 `cbor:"2,keyasint"`
	Opened uint64 `cbor:"3,keyasint"`
	// Oldest is the account's oldest stored result. That is usually the opening's, so posting a receipt still succeeds.
	Oldest Stored `cbor:"4,keyasint"`
}

// keepPrunedLoan is called before an account is pruned.
func (s *State) keepPrunedLoan(a Account) {
	if l, ok := s.Loans.get(a.ID); ok && s.Has(core.RevivedLoans) {
		kept := prunedLoan{Loan: l, Nonce: a.Nonce, Opened: a.Opened}
		if len(a.Results) > 0 {
			kept.Oldest = a.Results[0]
		}
		s.PrunedLoans.put(a.ID, kept)
	}
}

// reviveLoan is called before a deposit is credited to an account. A pruned loan becomes OVER, so it is never granted.
func (x *execution) reviveLoan(id AccountID) {
	s := x.s
	kept, ok := s.PrunedLoans.get(id)
	if !ok {
		return
	}
	a, l := s.Accounts.at(id), kept.Loan
	a.ID, a.Wallets, a.Nonce, a.Opened, a.Credited = id, []string{l.Signer}, kept.Nonce, kept.Opened, true
	if kept.Oldest != (Stored{}) {
		a.Results = []Stored{kept.Oldest}
	}
	l.Phase = LoanOver
	s.PrunedLoans.delete(id)
	s.Loans.put(id, l)
	s.Accounts.put(id, a)
	x.custody().WatchAccount(id) // It lacks the addresses of keys and chains that are newer than its pruning.
	x.emit(Event{Name: "loan-over", Account: id})
}

func (s *State) checkPrunedLoans() error {
	for id, kept := range s.PrunedLoans.All() {
		if !s.Has(core.RevivedLoans) || len(s.Accounts.at(id).Wallets) > 0 || kept.Loan.Outflow != 0 || !s.Pools.has(kept.Loan.CollateralPool) {
			return fmt.Errorf("the pruned loan %s has an account or an invalid record: %+v", id, kept.Loan)
		}
	}
	return nil
}
