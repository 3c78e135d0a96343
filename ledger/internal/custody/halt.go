package custody

import (
	"fmt"
	"strings"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
)

// SolvencySeconds is the maximum age of the last successful reconciliation at which members still
// sign (spec: committee S5).
const SolvencySeconds = 600

// HaltOf returns why nothing of an asset may be planned or signed, or "". A halt of a chain's
// native asset also halts the assets whose fees it pays, and a ChainHalt all assets of its chain.
func (s *State) HaltOf(asset string) string {
	a, _ := s.Asset(asset)
	for _, id := range s.SpentWith(a) {
		if why := s.Solvency.At(id).Halt; why != "" {
			return id + ": " + why
		}
	}
	if why := s.ChainHalt(a.Chain).Cause; why != "" {
		return a.Chain + ": " + why
	}
	if s.Panics.Count == 0 {
		return ""
	}
	return s.BrokenChain(a.Chain)
}

// SpentWith returns the ID of an asset, and that of the asset that pays its fees if it is another.
func (s *State) SpentWith(a core.AssetParam) []string {
	if n, ok := s.Native(a.Chain); ok && n.ID != a.ID && !a.PaysItself() {
		return []string{a.ID, n.ID}
	}
	return []string{a.ID}
}

func (s *State) UnprovenAsset(asset string) string {
	row := s.Solvency.At(asset)
	switch {
	case row.Good == 0:
		return "no reconciliation has shown yet that custody covers liabilities"
	case s.Millis > row.Good+SolvencySeconds*1000:
		return fmt.Sprintf("the last reconciliation in which custody covered liabilities is %d s old, but the limit is %d s", (s.Millis-row.Good)/1000, SolvencySeconds)
	}
	return ""
}

// HaltCause returns the cause of an asset's own halt, or of the global halt if asset is empty. It is "" without a halt.
func (s *State) HaltCause(asset string) string {
	if asset == "" {
		return *s.OutflowsHalt
	}
	return s.Solvency.At(asset).Halt
}

// SetHalt halts an asset, or all payouts if asset is empty. An empty why lifts the halt. Members
// sign for the asset again only after a new reconciliation has succeeded.
func (s *State) SetHalt(asset, why string) {
	if asset == "" {
		*s.OutflowsHalt = why
		return
	}
	row := s.Solvency.At(asset)
	if why == "" {
		row.Unattributed, row.AtGas = fixed.Int{}, fixed.Int{} // Operators have reviewed any loss of it.
	}
	row.Halt, row.Good, row.Short = why, 0, 0
	row.Open = nil
	row.Inflow.TakeFinal() // It is discarded, because a false deposit may have caused the halt.
	s.Solvency.Put(asset, row)
}

// A panic in the ledger is a bug in Coffer. The work that caused it is always rolled back.
// Under protocol versions 1 and 2 all payouts halt as well. From version 3 on, what stops depends
// on what was being applied:
//
//	a user's request, a simple loan, pruning    nothing
//	a liquidation                                 withdrawals from the pools that the borrower owes
//	an ordinary fact or task of one chain         that chain, whose assets also back no new loan
//	anything else                                 all payouts
//
// The last row covers reversals, forks, unplanned spends, balances, prices and accruals: if
// one of them cannot be applied, the ledger no longer matches reality. All payouts also halt
// whenever the restored state fails its checks.

// Panics records the panics that did not halt all payouts, so that every node can page its
// operator about them.
type Panics struct {
	Count   uint64 `cbor:"1,keyasint"`
	Last    uint64 `cbor:"2,keyasint"` // ledger time of the newest, ms
	Checked uint64 `cbor:"3,keyasint"` // ledger time when Check last ran after one, ms
}

// BrokenChain returns the reason why a panic has halted a chain, or "".
func (s *State) BrokenChain(chain string) string {
	for _, a := range s.Assets {
		if a.Chain != chain {
			continue
		}
		if row := s.Solvency.Row(a.ID); row != nil && strings.HasPrefix(row.Halt, string(core.Broken)) {
			return a.ID + ": " + row.Halt
		}
	}
	return ""
}

// Broken reports whether a bug has halted all payouts. The task that failed stays disabled until a vote.
func (s *State) Broken() bool { return strings.HasPrefix(*s.OutflowsHalt, string(core.Broken)) }

func (s *State) Cause(word string, about ...string) string {
	if s.Version == 1 {
		return core.Sentence1(word, about)
	}
	return strings.Join(append([]string{word}, about...), " ")
}
