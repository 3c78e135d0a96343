package ledger

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/payouts"
)

// shieldRefused is how many destinations may have refused an account's payouts within a
// day before nodes stop its payout requests under rules versions 1 and 2. An account of
// that size takes 13 kB.
const shieldRefused = 256

// Shield says why a node should keep a request out of the log although rules version 1 or
// 2 would apply it, and is empty otherwise. It is advice to the node, not a rule: the
// ledger applies such a request if another node submits it.
func (s *State) Shield(r Request) string {
	if s.Version >= 3 || r.Command == nil {
		return ""
	}
	a := s.Accounts.at(r.account)
	switch {
	case r.pays() && len(a.Refused) >= shieldRefused && s.Millis-a.Refused[len(a.Refused)-shieldRefused].Millis < payouts.RefusedDestinationMillis:
		return "too many destinations rejected a payout from this account within a day: try again tomorrow"
	case r.Action == address.ActionLiquidate && isIdle(a) && s.Loans.has(a.ID):
		return "the account of a simple loan cannot liquidate before it has received a deposit"
	case r.Action == address.ActionLockBond || r.Action == address.ActionReleaseBond:
		id := s.BondID(r.Member, r.Pool)
		b, held := s.Bonds.get(id)
		ends := held && (r.Action == address.ActionReleaseBond || b.Owner != r.account)
		if ends && slices.ContainsFunc(s.Accounts.at(id).Positions, func(at Position) bool { return at.Pool != r.Pool && !at.Supply.IsZero() }) {
			return "this bond has received a deposit of another asset, and cannot be replaced or released before protocol version 3"
		}
	}
	return ""
}
