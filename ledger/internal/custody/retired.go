package custody

import "github.com/coffer-network/coffer/ledger/internal/committee"

// retiredSuffix turns a vault's key in State.VaultKeys into that of its retired addresses.
const retiredSuffix = "/retired"

// KeyGeneration returns the generation of the newest keys, or 0 if there are no keys.
func (s *State) KeyGeneration() uint64 { return committee.NewestGeneration(s.Keys) }

// Retired reports whether a key rotation has replaced the key with this ID.
func (s *State) Retired(key string) bool {
	return s.KeyGeneration() > 1 && key != "" && committee.KeyGenerationOf(key) < s.KeyGeneration()
}

// RetiredAt reports whether one of the cluster's addresses is under a retired key.
func (s *State) RetiredAt(chain, text string) bool {
	if s.KeyGeneration() < 2 {
		return false
	}
	w, _ := s.WatchedAt(chain, text)
	return s.Retired(w.Key)
}

// RetiredVaults returns the addresses that a vault has under retired keys, oldest first.
func (s *State) RetiredVaults(chain, role string) []Watch {
	return s.VaultsOf(chain, role+retiredSuffix)
}
