package observing

import (
	"context"

	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/plan"
)

// awaitStart waits until the ledger can say where a follower without a cursor begins, and reports false if
// ctx ends first. A replica that is still catching up would name an old block, or the chain's start, which
// a pruned chain node does not have. Any height above the chain's start needs a certificate.
func (n *Observer) awaitStart(ctx context.Context, chain string, certified *certifiedView) bool {
	var current uint64
	for known := false; ; certified.advance(n) {
		if !known {
			current, known = n.currentHeight(ctx)
		}
		if v := n.View(); known && v.Height >= current {
			if plan.FirstBlock(v, chain) == 0 || certified.last != nil && certified.last.Height >= current {
				return true
			}
		}
		if !worker.Sleep(ctx, observeEvery/5) {
			return false
		}
	}
}

// currentHeight returns a ledger height that includes everything committed so far.
func (n *Observer) currentHeight(ctx context.Context) (height uint64, ok bool) {
	if n.ReadIndex == nil {
		return 0, true
	}
	ctx, cancel := context.WithTimeout(ctx, readIndexTime)
	defer cancel()
	height, err := n.ReadIndex(ctx)
	return height, err == nil
}
