package ledger

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
)

// RefusesPayee reports whether the rules in force refuse one of a request's payees.
func (s *State) RefusesPayee(r Request) bool {
	return r.refused || slices.ContainsFunc(r.Payees(), func(to address.CAIP10) bool { return s.payouts().RefusedDestination(r.account, to) })
}
