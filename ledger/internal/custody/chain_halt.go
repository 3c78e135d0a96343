package custody

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/core"
)

// ChainHalt records that a chain contradicts what the ledger took as final, so that balances of its assets may have
// no coins behind them. It is independent of the global halt and of the assets' own halts.
type ChainHalt struct {
	Chain  string `cbor:"1,keyasint"`
	Cause  string `cbor:"2,keyasint"`           // the newest one
	Forked bool   `cbor:"3,keyasint,omitempty"` // a deep fork is among the causes
}

// ChainHalt returns the halt of a chain, or the zero value.
func (s *State) ChainHalt(chain string) ChainHalt {
	for _, h := range *s.HaltedChains {
		if h.Chain == chain {
			return h
		}
	}
	return ChainHalt{}
}

// OnHaltedChain reports whether the chain of an asset has a ChainHalt.
func (s *State) OnHaltedChain(asset string) bool {
	if len(*s.HaltedChains) == 0 {
		return false
	}
	a, _ := s.Asset(asset)
	return s.ChainHalt(a.Chain).Cause != ""
}

// HaltChain records a halt or a further cause of it. Before ChainHalts, it halts all payouts.
func (s *State) HaltChain(h ChainHalt) {
	if !s.Has(core.ChainHalts) {
		s.SetHalt("", h.Cause)
		return
	}
	h.Forked = h.Forked || s.ChainHalt(h.Chain).Forked
	s.ResumeChain(h.Chain)
	*s.HaltedChains = append(*s.HaltedChains, h)
}

// ResumeChain removes the halt of a chain. It copies the list, which views of the state share.
func (s *State) ResumeChain(chain string) {
	*s.HaltedChains = slices.DeleteFunc(slices.Clone(*s.HaltedChains), func(h ChainHalt) bool { return h.Chain == chain })
}
