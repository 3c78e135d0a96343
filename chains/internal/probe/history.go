package probe

import (
	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/ledger"
)

// History checks that an endpoint whose newest block is best has the old blocks that a follower of
// package follow reads: those of its fork window, and for a rescan all since the chain's start.
func History(p ledger.ChainParam, cur chains.Cursor, best uint64, advice string, read func(height uint64) error) chains.Finding {
	next := p.Start // A follower whose cursor cannot be read starts again too.
	if s, err := follow.Load(cur, p.CAIP2, p.Start); err == nil {
		next = s.Next
	}
	if next > best+3 { // Endpoints of one chain differ by a block or two.
		return Warn(nil, Sync, "the node continues at block %d, but the endpoint's newest block is %d", next, best)
	}
	start := min(p.Start, best)
	needed := max(start, next-min(next, follow.Window))
	if err := read(needed); err != nil {
		if len(cur) == 0 {
			advice += " A new node starts near the tip, so check again once it runs."
		}
		return Fail(err, advice, "too little history: block %d, which the node needs, cannot be read", needed)
	}
	if needed > start {
		if err := read(start); err != nil {
			return Warn(err, "A rescan needs the blocks that it covers. A new data directory needs only recent ones.",
				"has block %d, but not block %d, where the node's history starts", needed, start)
		}
	}
	return Pass("has the blocks since %d", start)
}
