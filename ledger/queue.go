package ledger

import "github.com/coffer-network/coffer/ledger/internal/payouts"

// forgetUnplanned notes a payout that was refunded, and if it was never planned, forgets the
// oldest such payout beyond maxUnplannedKept. The borrow of a simple loan is kept with its loan.
func (s *State) forgetUnplanned(o Outflow) {
	if s.Version < 3 || o.Batch != 0 || o.Binding != 0 || s.Loans.at(o.Account).Outflow == o.ID {
		return
	}
	first, oldest, _ := s.FreeRefunds.first()
	s.FreeRefunds.put(first+uint64(s.FreeRefunds.len()), o.ID)
	if s.FreeRefunds.len() > payouts.MaxUnplannedKept {
		s.FreeRefunds.delete(first)
		s.Outflows.rw.Delete(oldest)
	}
}
