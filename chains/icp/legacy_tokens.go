package icp

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/follow"
)

// Before protocol version 5, all assets share one sequence of payment numbers. A token's blocks can then be the
// only sign that this node restarted from old data and would repeat a payout of another asset. A token's
// failure is therefore excused only while the ledger is known to be current, or if it is stopped.

const (
	// settleTime covers the life of an envelope that was signed before the start, expiryMargin, and
	// the two minutes by which the first certificate may be old.
	settleTime = 7 * time.Minute
	// tokenTimeout bounds the wait for a token whose failure would be excused.
	tokenTimeout = 10 * time.Second
)

// showsCurrent reports whether a step proves that no payout from before the start bears a number
// that the ledger has given to an open batch, or will give: it has read every canister to a tip
// after settleTime, no batch is open, and no block bears a number that is still to be given.
func (c *Chain) showsCurrent(ctx context.Context, v chains.View, o chains.Observations, steps []*source) bool {
	settled := c.firstTip.Load() + uint64(settleTime)
	if !steps[0].current.gives || len(v.Anchors) > 0 || o.Behind > 0 || o.Again > 0 || len(o.Unreadable) > 0 ||
		slices.ContainsFunc(steps, func(s *source) bool { return s.tip.time < settled || s.holdsUnplanned() }) {
		return false
	}
	// The cursor can be newer than the ledger, so the blocks that Consumed reads are checked too.
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	for _, s := range steps {
		spent, err := s.recent(ctx, s.pays)
		if err != nil {
			return false // The next step tries again.
		}
		for resource := range spent {
			if account, _, _ := strings.Cut(resource, ":"); s.vaults[account].gives && s.unplanned(follow.Spend{Resource: resource}) {
				return false
			}
		}
	}
	return true
}

// recheck forgets that the ledger is current if the vaults have changed, or if the cursor, which
// all endpoints share, holds an unplanned payment of a token. ICP's own ledger is never left out.
func (c *Chain) recheck(v chains.View, steps []*source) {
	if vaults := c.currentFor.Load(); vaults != nil && (!slices.Equal(*vaults, v.Vaults) || slices.ContainsFunc(steps[1:], (*source).holdsUnplanned)) {
		c.currentFor.Store(nil)
	}
}

func (c *Chain) isCurrent() bool { return c.currentFor.Load() != nil }

func (s *source) holdsUnplanned() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(s.state.Spends)), s.unplanned)
}

// bound limits the wait for a token whose failure would be excused.
func (b *book) bound(ctx context.Context) (context.Context, context.CancelFunc) {
	if b.native || !b.c.isCurrent() {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, tokenTimeout)
}
