package bitcoin

import (
	"maps"
	"slices"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/ledger"
)

// The ledger keeps no record of an external bond that was spent, so it would accept the bond's arrival
// again from members that read its block a second time.

// forgetSpentBonds drops the arrivals of bonds whose spend is final.
func (c *Chain) forgetSpentBonds(v chains.View, s *follow.State) {
	maps.DeleteFunc(s.Inflows, func(id string, f ledger.InflowFact) bool {
		op, err := c.parseCoin(id)
		if err != nil || v.Bond == nil || !v.Bond(f) {
			return false
		}
		spent := s.Coins.SpentAt(op.Hash, op.Index)
		return spent > 0 && spent+c.param.Final <= s.Next
	})
}

// withholdBonds removes the arrivals of bonds whose spend may be in a block that is still to be read.
func withholdBonds(v chains.View, s *follow.State, o *chains.Observations) {
	o.Inflows = slices.DeleteFunc(o.Inflows, func(in chains.Seen) bool {
		return (o.Behind > 0 || s.Rescanning(in.Fact.Height)) && v.Bond != nil && v.Bond(in.Fact)
	})
}
