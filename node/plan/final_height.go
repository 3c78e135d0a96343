package plan

import (
	"slices"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
)

// finalizesLostDeposit reports whether the ledger would take a deposit for final at this member's height, although it
// has left the member's branch or is not final there. The ledger judges finality by heights, which need fewer attestations
// than a reversal, so the member withholds its height until the reversal is counted.
func finalizesLostDeposit(v *ledger.State, c ledger.ChainParam, o chains.Observations) bool {
	agreed, _ := v.Tips.Get(c.Name)
	final := func(block, tip uint64) bool { return tip+1 >= block+c.Final }
	return slices.ContainsFunc(v.RecentInflows(c.Name), func(r ledger.RecentInflow) bool {
		if final(r.Height, agreed.Height) || !final(r.Height, o.Tip.Height) || !o.Left(r.Height, r.Block) {
			return false
		}
		return !slices.ContainsFunc(o.Inflows, func(in chains.Seen) bool { return in.Fact.ID == r.ID && final(in.Fact.Height, o.Tip.Height) })
	})
}
