package ethereum

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/chains/internal/probe"
	"github.com/coffer-network/coffer/ledger/address"
)

// These are the conventional IDs of development chains, whose owners decide when they have a block.
const gethDevChainID, anvilChainID = 1337, 31337

// finalityLimit is how long the finalized height may stand still. It is never shorter than the ledger's outage limit.
func (c *Chain) finalityLimit() time.Duration {
	if c.chainID == gethDevChainID || c.chainID == anvilChainID {
		return math.MaxInt64
	}
	return max(time.Duration(c.param.OutageMillis())*time.Millisecond, time.Hour)
}

// checkFinality returns chains.ErrStale if the endpoint's finalized block is too old.
func (c *Chain) checkFinality(now time.Time, final header) error {
	// A genesis block can have any timestamp, and an unknown network can take any time to finalize a block.
	if final.Height == 0 || address.NetworkName(c.param.CAIP2) == c.param.CAIP2 {
		final.Time = 0
	}
	return c.freshness.Check(now, final.Height, int64(final.Time), c.finalityLimit())
}

// probeFinalityAge is checkFinality for a diagnosis, which sees the endpoint only once and must rely on the timestamp.
func (c *Chain) probeFinalityAge(now time.Time, final header) (_ chains.Finding, failed bool) {
	const advice = "Compare the finalized block with a block explorer. If the network is ahead, check this machine's clock, " +
		"and the consensus client or the rollup node's connection to Ethereum."
	age := now.Sub(final.made()).Round(time.Second)
	return probe.Fail(nil, advice, "finality has stalled at block %d, which is %s old", final.Height, age), final.Height > 0 && age > c.finalityLimit()
}

// quiet reports whether a chain may merely have no traffic, without which Nitro makes no blocks.
func (r *rollup) quiet(latest, final header) bool {
	return r.param.Kind == address.KindNitro && final.Hash == latest.Hash
}

// finalityMark returns the block whose age shows whether finality has stalled. After a quiet period, Nitro's finalized
// block is old although nothing has waited for long, so the first block that is not final takes its place.
func (r *rollup) finalityMark(ctx context.Context, now time.Time, latest, final header) (header, error) {
	if r.param.Kind != address.KindNitro || final.Height == 0 || latest.Height <= final.Height || now.Sub(final.made()) <= r.finalityLimit() {
		return final, nil
	}
	next, err := r.headerAt(ctx, final.Height+1)
	return header{Height: final.Height, Time: next.Time}, err
}

// staleness returns chains.ErrStale as its first result if a survey shows that finality has stalled.
func (r *rollup) staleness(ctx context.Context, s survey) (stale, err error) {
	if r.quiet(s.latest, s.final) {
		return nil, nil
	}
	mark, err := r.finalityMark(ctx, s.at, s.latest, s.final)
	if err != nil || mark.Time != s.final.Time && s.at.Sub(mark.made()) <= r.finalityLimit() {
		return nil, err
	}
	return r.checkFinality(s.at, mark), nil
}

// observeBalances adds the floats and the native deposits to a view that has caught up. If the endpoint lacks their
// state, the rest of the view remains valid. hashAt returns the follower's block at a height.
func (c *Chain) observeBalances(ctx context.Context, s *follow.State, v chains.View, o *chains.Observations, hashAt func(uint64) (string, error)) (err error) {
	var deposits []chains.Seen
	if o.Floats, err = c.floats(ctx, v, o.Tip); err == nil {
		deposits, err = c.natives(ctx, s, v, o.Tip)
	}
	if err == nil {
		err = c.atNativeHeight(ctx, v, deposits, hashAt)
	}
	if asRPC(err) {
		o.MarkBlind(fmt.Errorf("%w: %w", chains.ErrNoState, err))
	} else if err != nil {
		return fmt.Errorf("balances: %w", err)
	}
	o.Inflows = append(o.Inflows, deposits...)
	if small := c.small.Load(); small != nil {
		o.Small = slices.Collect(maps.Values(*small))
	}
	return nil
}
