package follow

import (
	"fmt"
	"sync"
	"time"

	"github.com/coffer-network/coffer/chains"
)

// timestampSlack is how old a block's timestamp may be when the block becomes final. A rollup's finality takes up to
// half an hour, and the clocks of Bitcoin and Solana can run behind.
const timestampSlack = time.Hour

// Freshness detects that one endpoint's finalized height has stopped advancing.
//
// The zero value is ready to use, and it is safe for concurrent use.
type Freshness struct {
	mu     sync.Mutex
	height uint64
	since  time.Time
}

// Check returns chains.ErrStale if the endpoint has reported the same height for longer than limit. The block's
// timestamp, which is 0 if unknown, also reveals a stall that began before a restart, and an endpoint that advances
// far behind the chain.
func (f *Freshness) Check(now time.Time, height uint64, unixSeconds int64, limit time.Duration) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if height != f.height || f.since.IsZero() {
		f.height, f.since = height, now
	}
	if due := time.Unix(unixSeconds, 0).Add(timestampSlack); unixSeconds > 0 && due.Before(f.since) {
		f.since = due
	}
	if now.Sub(f.since) > limit {
		return fmt.Errorf("%w: block %d is more than %s old", chains.ErrStale, height, limit)
	}
	return nil
}
