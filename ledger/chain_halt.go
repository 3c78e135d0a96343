package ledger

import (
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// This file reports and lifts the halts of single chains (docs/security.md, "Deep forks"). A vote lifts one halt,
// so that resuming other payouts never releases the balances of a chain that is still forked.

// ChainHalt records that a chain contradicts what the ledger took as final.
type ChainHalt = custody.ChainHalt

// HaltOfChain returns the cause of a chain's ChainHalt, or "".
func (s *State) HaltOfChain(chain string) string { return custodyOf(s).ChainHalt(chain).Cause }

// ReliesOnHaltedChain reports whether only the balances of a halted chain secure a borrow or a withdrawal.
func (s *State) ReliesOnHaltedChain(o Outflow) bool { return payoutsOf(s).ReliesOnHaltedChain(o) }

// WantsDeepFork reports whether the ledger would count an attestation that a chain has forked.
func (s *State) WantsDeepFork(chain string) bool {
	if !s.Has(core.ChainHalts) {
		return s.OutflowsHalt == ""
	}
	return !custodyOf(s).ChainHalt(chain).Forked
}

// NonceOnHold reports whether a nonce of a halted chain anchors a batch on hold. Members do not follow such a batch,
// so its own transaction would look like an unplanned spend and halt all payouts.
func (s *State) NonceOnHold(chain, nonce string) bool {
	return s.HaltOfChain(chain) != "" && slices.ContainsFunc(s.OnHold.keys(), func(id uint64) bool {
		b := s.Batches.row(id)
		return b.Chain == chain && b.Anchor == nonce
	})
}

// HaltCause returns the cause that a vote to lift a halt names by default, or "". For an asset, it is that of its own
// halt, or else of its chain's. Without an asset, it is that of the global halt, or else of the first halted chain.
func (s *State) HaltCause(asset string) string {
	if halts := s.liftableHalts(asset); len(halts) > 0 {
		return halts[0].Cause
	}
	return ""
}

// liftableHalts returns the halts that a vote with this asset, or without one, can name. Chain is empty in the global
// halt and in an asset's own.
func (s *State) liftableHalts(asset string) (halts []ChainHalt) {
	if own := custodyOf(s).HaltCause(asset); own != "" {
		halts = append(halts, ChainHalt{Cause: own})
	}
	for _, h := range s.HaltedChains {
		if a, _ := s.Asset(asset); asset == "" || a.Chain == h.Chain {
			halts = append(halts, h)
		}
	}
	return halts
}

// ChainLiftedBy returns the chain whose halt a proposal would lift, or "".
func (s *State) ChainLiftedBy(p Proposal) string {
	for _, h := range s.liftableHalts(p.Pool) {
		if p.Kind == ProposeLift && h.Cause == p.Halt {
			return h.Chain
		}
	}
	return ""
}

func (s *State) liftHalt(p Proposal) {
	chain := s.ChainLiftedBy(p)
	if chain == "" {
		custodyOf(s).SetHalt(p.Pool, "")
		return
	}
	custodyOf(s).ResumeChain(chain)
	lendingOf(s).ConfirmRepayments()
}

func (h *lendingHost) OnHaltedChain(asset string) bool {
	return len(h.HaltedChains) > 0 && custodyOf((*State)(h)).OnHaltedChain(asset)
}
