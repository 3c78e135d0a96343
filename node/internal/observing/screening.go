package observing

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/policy"
)

const screenEvery = 5 * time.Second

// Screen periodically submits uncounted deposits to the screening service until it allows them. screening returns
// the current client, or nil if screening is disabled. Screen returns when ctx ends.
func (n *Observer) Screen(ctx context.Context, screening func() *policy.Screening) {
	for worker.Sleep(ctx, screenEvery) {
		if by := screening(); by != nil {
			by.AskInflows(ctx, n.uncountedDeposits())
			by.Recheck(ctx)
		}
	}
}

// uncountedDeposits returns the largest uncounted deposit of each asset, then the second largest of each, and so on.
// Anybody can send dust, which must not keep a real deposit from its turn.
func (n *Observer) uncountedDeposits() (all []ledger.InflowFact) {
	v := n.View()
	seen, _ := n.pictures()
	for _, o := range seen {
		for _, in := range o.Inflows {
			if plan.IsDeposit(v, in.Fact) && !v.Counted(in.Fact.ID) {
				all = append(all, in.Fact)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b ledger.InflowFact) int { return b.Amount.Cmp(a.Amount) })
	turn, taken := map[string]int{}, map[string]int{}
	for _, f := range all {
		turn[f.ID] = taken[f.Asset]
		taken[f.Asset]++
	}
	slices.SortStableFunc(all, func(a, b ledger.InflowFact) int { return cmp.Compare(turn[a.ID], turn[b.ID]) })
	return all
}
