package ledger

import "github.com/coffer-network/coffer/ledger/internal/storage"

// awaitsCoins reports whether an account has pledged coins, or uncredited or undone deposits, that were
// attested by a time.
func (s *State) awaitsCoins(id AccountID, millis uint64) bool {
	for _, in := range append(s.incomingFor(id), s.custody().ExpectedBack(id)...) {
		if in.Millis <= millis {
			return true
		}
	}
	for _, pool := range storage.KeysBelow(&s.Suspense.rw, id+"/", s.Pools.Len()) {
		if since, pledged := s.Pledges.get(pool + "/" + id); pledged && since <= millis {
			return true
		}
	}
	return false
}
