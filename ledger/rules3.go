package ledger

import "github.com/coffer-network/coffer/ledger/internal/payouts"

// convertInflows records what protocol version 3 keeps about deposits that are reversed or in transit. It cannot
// run in slices, because a write-off or an eviction may follow at once. Nearly all deposits are only read.
func (x *execution) convertInflows() {
	summed := map[string]bool{} // any amount of dust may wait at an address, and is added up once
	for _, in := range x.s.Inflows.All() {
		switch key := in.Address + "/" + in.Asset; {
		case in.State == InflowUndone:
			lendingOf(x.s).NoteEarlierReversal(in)
		case in.State != InflowWaiting && in.State != InflowSweeping:
		case !summed[key] || !in.Amount.Less(x.s.Pools.rw.Row(in.Asset).Param.MinSupply):
			summed[key] = true
			x.s.keepForDeposit(in)
		}
	}
}

// convertAccount establishes the invariants of protocol version 3 for one account. It
// changes nothing in an account that meets them.
func (x *execution) convertAccount(id AccountID) {
	s := x.s
	a := s.Accounts.at(id)
	if len(a.Refused) > payouts.MaxRefused {
		a.Refused = payouts.NewestRefused(a.Refused)
		s.Accounts.put(id, a)
	}
	if l, ok := s.Loans.get(id); ok && s.loanUnindexed(a, l) {
		s.LoansReady.put(id, l.Until)
	}
	if b, ok := s.Bonds.get(id); ok {
		x.forwardDeposits(id, b)
		lendingOf(s).DropEmpty(id)
	}
}

// converted reports whether the invariants of protocol version 3 hold for an account.
func (s *State) converted(id AccountID) bool { return s.convertedTo(3, id) }
