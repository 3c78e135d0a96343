package ledger

import (
	"errors"
	"fmt"

	"github.com/coffer-network/coffer/ledger/internal/lending"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// checkWritten runs checkAccount for the accounts written since before. From rules
// version 3 on it follows every command, so that a command cannot leave an account that
// Check would reject when the state is loaded.
func (s *State) checkWritten(before *State) error {
	if s.Version < 3 {
		return nil
	}
	for id := range s.Accounts.rw.WrittenSince(&before.Accounts.rw) {
		if err := s.checkAccount(id); err != nil {
			return err
		}
	}
	return nil
}

// checkAccount verifies the invariants of one account, which may have been deleted, and
// of its rows in other tables.
func (s *State) checkAccount(id AccountID) error {
	a, ok := s.Accounts.get(id)
	if !ok {
		if s.Bonds.has(id) || s.Loans.has(id) || s.Payouts.has(id) {
			return fmt.Errorf("account %s was deleted without its bond, loan or payout list", id)
		}
		return nil
	}
	err := s.checkLists(a)
	if b, ok := s.Bonds.get(id); ok {
		err = errors.Join(err, s.lending().CheckBond(id, b))
	}
	if l, ok := s.Loans.get(id); ok {
		err = errors.Join(err, s.checkLoan(id, l))
	}
	return errors.Join(err, s.checkIdleIndex(a))
}

// checkLists verifies the bounds that keep an account small enough for a snapshot frame.
// Positions and Held have one entry for each pool at most.
func (s *State) checkLists(a Account) error {
	if len(a.Wallets) > maxWallets {
		return fmt.Errorf("account %s: %d wallets", a.ID, len(a.Wallets))
	}
	if s.converted(a.ID) && (len(a.Refused) > payouts.MaxRefused || len(a.Results) > storedResults || len(a.Unfinal) > lending.MaxUnfinal+s.Pools.Len()) {
		return fmt.Errorf("account %s: %d refused destinations, %d stored results, %d deposits that are not final",
			a.ID, len(a.Refused), len(a.Results), len(a.Unfinal))
	}
	return nil
}
