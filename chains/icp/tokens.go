package icp

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger/address"
)

// Each token has its own canister, often on another subnet than ICP's. That subnet can be upgraded
// or stall, and the canister can stop or misbehave. This should not hold up the other assets.
//
// But all assets share one sequence of payment numbers, so a token's blocks can be the only sign
// that this node restarted from old data and would repeat a payout of another asset. A token's
// failure is therefore excused only while the ledger is known to be current, or if it is stopped.

const (
	// settleTime covers the life of an envelope that was signed before the start, expiryMargin, and
	// the two minutes by which the first certificate may be old.
	settleTime = 7 * time.Minute
	// tokenTimeout bounds the wait for a token whose failure would be excused.
	tokenTimeout = 10 * time.Second
	// tokenLead is how far a token's block may be dated after ICP's certified time before the token
	// counts as failing. Until then the whole chain counts as behind.
	tokenLead = 30 * time.Second
)

// showsCurrent reports whether a step proves that no payment from before the start bears a number
// that the ledger has given to an open batch, or will give: it has read every canister to a tip
// after settleTime, no batch is open, and no block bears a number that is still to be given.
func (c *Chain) showsCurrent(v chains.View, o chains.Observations, steps []*source) bool {
	settled := c.firstTip.Load() + uint64(settleTime)
	return v.Sequence != nil && len(v.Anchors) == 0 && o.Behind == 0 && o.Again == 0 && len(o.Unreadable) == 0 && !showsForeign(o) &&
		!slices.ContainsFunc(steps, func(s *source) bool { return s.tip.time < settled })
}

func showsForeign(o chains.Observations) bool {
	return slices.ContainsFunc(o.Spends, func(s chains.SeenSpend) bool { return s.Foreign })
}

// bound limits the wait for a token whose failure would be excused.
func (b *book) bound(ctx context.Context) (context.Context, context.CancelFunc) {
	if b.native || !b.c.current.Load() {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, tokenTimeout)
}

// concernsOnlyToken reports whether a call goes on after an error about a canister. If the endpoint
// itself has failed, the requests about ICP's ledger fail too.
func (c *Chain) concernsOnlyToken(ctx context.Context, canister []byte, err error) bool {
	return err != nil && !c.isNative(canister) && c.current.Load() && ctx.Err() == nil
}

// reportUnreadable adds the canisters that a step could not read to its picture.
func (c *Chain) reportUnreadable(o *chains.Observations, canisters []string) {
	for _, id := range canisters {
		o.Unreadable = append(o.Unreadable, c.assets[id])
		o.Ignored = append(o.Ignored, chains.Ignored{TxID: address.Principal([]byte(id)), Reason: "deposits of this token cannot be detected: " + errStopped.Error()})
	}
}

// VerifyTokens returns a *chains.AssetError unless each token's canister serves certified blocks and
// states its fee. It is not part of Reach, because a node must start while a token is unavailable.
func (c *Chain) VerifyTokens(ctx context.Context) error {
	for _, id := range slices.Sorted(maps.Keys(c.assets)) {
		b := c.book([]byte(id))
		if b.native {
			continue
		}
		t, _, err := b.look(ctx, 0, 0)
		if err == nil {
			err = b.back(ctx, t, func(block) bool { return true })
		}
		if err == nil {
			_, err = c.terms(ctx, b.id)
		}
		if err != nil {
			return &chains.AssetError{Asset: c.assets[id], Reason: "the canister " + address.Principal(b.id) + " does not answer as an ICRC-1 ledger with certified ICRC-3 blocks"}
		}
	}
	return nil
}
