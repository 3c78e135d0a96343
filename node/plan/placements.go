package plan

import (
	"slices"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
)

// KeptCoins returns the custodians' coins that a member looks up with Chain.Consumed, given its view of Bitcoin. It
// leaves out those that its chain node may not have yet, because they would look spent.
func KeptCoins(v *ledger.State, o chains.Observations) (outpoints []string) {
	for _, p := range v.Placements.All() {
		if p.Phase == ledger.PlacementKept && p.Kept <= o.Head.Height && o.Behind == 0 {
			outpoints = append(outpoints, p.Outpoint)
		}
	}
	return outpoints
}

// spentPlacements returns the attestations of the spent coins that the ledger still has as kept.
func spentPlacements(v *ledger.State, w World) (out []Statement) {
	for id, p := range v.Placements.All() {
		f := ledger.PlacementSpent{Account: id, Outpoint: p.Outpoint}
		if p.Phase == ledger.PlacementKept && slices.Contains(w.SpentCoins, p.Outpoint) && !v.Heard(w.Self, ledger.KindPlacementSpent, f) {
			out = append(out, Statement{ledger.KindPlacementSpent, f})
		}
	}
	return out
}
