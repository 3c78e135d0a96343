package payouts

import (
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/batches"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"github.com/coffer-network/coffer/ledger/internal/custody"
)

// After a key rotation, all funds move from the retired keys to the vaults of the newest keys
// (spec: outflows §11). A thief may be racing for them, so these transactions ignore halts, pauses
// and outflow caps. That is safe because they pay nobody but those vaults.

// mover is the part of a planner that empties retired keys.
type mover interface {
	// planMoves cancels the chain's open batches under retired keys and plans the next moves. It
	// runs in every tick after a rotation, also during a halt or pause and after completion.
	planMoves(x *Execution, chain string)
	// unmoved reports whether the ledger records funds under a retired key that are worth their fee.
	unmoved(s *State, chain string) bool
}

// PlanMoves continues a key rotation on one chain.
func (x *Execution) PlanMoves(chain string) {
	s := x.State
	for _, id := range s.Live.Keys() {
		if b := s.Batches.At(id); b.Chain == chain && b.Spent == nil && !b.Done && s.Stopped() != "" && s.Evacuates(b) {
			x.Again(b, s.Millis > b.Newest().Deadline) // RetryPayments does this while nothing is stopped
		}
	}
	plannerOf(chain).planMoves(x, chain)
}

// Unmoved returns the chains on which retired keys still control funds that are worth their fee.
func (s *State) Unmoved() (chains []string) {
	for _, c := range s.Chains {
		if s.Custody.KeyGeneration() > 1 && plannerOf(c.Name).unmoved(s, c.Name) {
			chains = append(chains, c.Name)
		}
	}
	return chains
}

// Evacuates reports whether the newest attempt of a batch only takes funds away from retired
// keys, and is therefore exempt from halts and pauses. A bug in the ledger still stops it.
func (s *State) Evacuates(b batches.Batch) bool {
	if b.Kind != batches.BatchPay || s.Custody.KeyGeneration() < 2 || s.Custody.Broken() || s.Custody.BrokenChain(b.Chain) != "" {
		return false
	}
	if core.IsUTXO(b.Chain) {
		return s.evacuatesBitcoin(b)
	}
	if b.Newest().Cancels() {
		return s.Custody.Retired(b.Key)
	}
	return !slices.ContainsFunc(b.Outflows, func(id uint64) bool { return !s.evacuates(s.Outflows.At(id)) })
}

// evacuates reports whether an outflow brings funds from a retired key to a vault of the newest
// keys, or pays the gas for that.
func (s *State) evacuates(o core.Outflow) bool {
	a, _ := s.Asset(o.Asset)
	to, _ := s.Custody.WatchedAt(a.Chain, o.To)
	arrives := s.isNewestVault(to)
	switch o.Kind {
	case core.OutflowMove:
		return arrives
	case core.OutflowSweep:
		return arrives && s.Custody.RetiredAt(a.Chain, o.From)
	case core.OutflowGas:
		return s.Custody.Retired(to.Key)
	}
	return false
}

func (s *State) isNewestVault(w custody.Watch) bool {
	return w.Purpose == core.PurposeVault && !s.Custody.Retired(w.Key)
}

// verifyEvacuation checks a batch's exemption against the payments that were read from its bytes,
// without relying on the payees that the ledger planned.
func (s *State) verifyEvacuation(b batches.Batch, pays []batches.Payment) error {
	gas := s.Outflows.At(b.Outflows[0]).Kind == core.OutflowGas
	native, _ := s.Native(b.Chain)
	for _, p := range pays {
		to, _ := s.Custody.WatchedAt(b.Chain, p.To)
		fuels := gas && p.Asset == native.ID && s.Custody.Retired(to.Key)
		if !fuels && !s.isNewestVault(to) {
			return fmt.Errorf("batch %d: the transaction pays %s %s to %s, which is not a vault of the newest keys", b.ID, p.Amount, p.Asset, p.To)
		}
	}
	return nil
}
