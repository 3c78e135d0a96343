package signing

import (
	"context"
	"time"

	"github.com/coffer-network/coffer/node/internal/worker"
)

// restWithoutBatches is the longest pause of a loop while no batch is open.
const restWithoutBatches = time.Second

// rest pauses a loop that works on open batches, and returns false if ctx ends first. While no batch is open,
// the pause lasts until one is, so that an idle node wakes up less often.
func rest(ctx context.Context, m worker.Member, pause time.Duration) bool {
	longest := time.After(restWithoutBatches)
	for {
		v, changed := m.Watch()
		if v.Live.Len() > 0 {
			return worker.Sleep(ctx, pause)
		}
		select {
		case <-changed:
		case <-longest:
			return true
		case <-ctx.Done():
			return false
		}
	}
}
