package ledger

import "github.com/coffer-network/coffer/ledger/fixed"

// What readers ask. Every answer is computed on a view synced to ledger time,
// by the functions that Apply uses; s is never changed.

// scratch returns a state to read and to try operations of one account on, with
// pools and account of its own.
//
// Why not View: many readers share one view, and copying a table marks the
// original, which only its single writer may do.
func (s *State) scratch(id AccountID) *State {
	v := *s
	v.frozen = false // what is tried on it is tried on copies, which must not write to its own tables
	v.Pools, v.Accounts, v.Suspense = Pools{}, Accounts{}, suspendedByName{}
	for pool, p := range s.Pools.All() {
		v.Pools.put(pool, p)
	}
	if a, ok := s.Accounts.get(id); ok {
		v.Accounts.put(id, a)
	}
	return &v
}

// synced returns a scratch state at ledger time with current rates.
func (s *State) synced(id AccountID) *State {
	v := s.scratch(id)
	lendingOf(v).Sync()
	lendingOf(v).RefreshRates()
	return v
}

// LoanMissing is the collateral that a simple loan still lacks, whether what is
// there is final or not.
func (s *State) LoanMissing(id AccountID) fixed.Int {
	v, l := s.synced(id), s.Loans.at(id)
	p, at := v.Pools.at(l.CollateralPool), v.Accounts.at(id).Position(l.CollateralPool)
	var c fixed.Calc
	need := l.needs(&c, p)
	have := c.Add(at.Supply, fixed.New(loanRounding))
	missing := fixed.Int{}
	if have.Less(need) {
		missing = c.Sub(c.Sub(l.Collateral, l.Fees), c.MulDivFloor(at.Supply, p.SupplyIndex, fixed.Ray))
	}
	if c.Err() != nil {
		return fixed.Int{}
	}
	return missing
}
