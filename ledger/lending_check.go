package ledger

import "github.com/coffer-network/coffer/ledger/fixed"

// checkTouched verifies what a command could have broken since before: I1, I2,
// I3, I5 and I7 of each pool that it touched, be it on one side only. It walks no
// accounts and no outflows: their tables know what they add up to. From rules version 3
// on it also verifies each account that the command wrote.
//
// The lists only grow: what is not in its place of before was touched, or
// something was put in before it, and is checked too.
func (s *State) checkTouched(before *State) error {
	var room [16]string
	moved := room[:0]
	moved = s.Outflows.rw.ReservedSince(&before.Outflows.rw, moved)
	if err := s.lending().CheckChangedPools(&before.Pools.rw, &before.Accounts.rw, moved); err != nil {
		return err
	}
	return s.checkWritten(before)
}

func (s *State) checkLending() error { return s.lending().CheckBalances(s.Outflows.All()) }

// reservedIn is the sum of the open payouts of a pool.
func (s *State) reservedIn(pool string) fixed.Wide { return s.Outflows.rw.Reserves(pool) }
