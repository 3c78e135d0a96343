package payouts

import (
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// DateRetiredVaults is called when new keys are activated. A transaction can be final above the
// attested height of its chain. The records of the retired vaults include it, so no balance of an
// earlier block may be compared with them.
func (s *State) DateRetiredVaults() {
	for key := range s.Custody.Moves.All() {
		asset, height := custody.SplitMove(key)
		a, _ := s.Asset(asset)
		if core.IsUTXO(a.Chain) || height <= s.Tips.At(a.Chain).Height {
			continue
		}
		for _, w := range s.Custody.AllRetiredVaults(a.Chain) {
			vault := s.Senders.At(w.Address)
			vault.Settled = max(vault.Settled, height)
			s.Senders.Put(w.Address, vault)
		}
	}
}
