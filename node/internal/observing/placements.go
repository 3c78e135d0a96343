package observing

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan"
)

// keptRetry is the delay before a failed lookup of the custodians' coins is repeated. It also limits the warnings.
const keptRetry = 30 * time.Second

// keptCoins looks the custodians' coins up among Bitcoin's unspent outputs, once for each block.
type keptCoins struct {
	// Only Bitcoin's loop uses these.
	block  string
	asked  []string
	failed time.Time

	mu    sync.Mutex
	spent []string
}

// check repeats the lookup if the best block or the coins have changed.
func (k *keptCoins) check(ctx context.Context, chain chains.Chain, v *ledger.State, o chains.Observations) (err error) {
	coins := plan.KeptCoins(v, o)
	if k.block == o.Head.Hash && slices.Equal(coins, k.asked) || time.Since(k.failed) < keptRetry {
		return nil
	}
	var spent []string
	if len(coins) > 0 {
		if spent, err = chain.Consumed(ctx, coins); err != nil {
			k.failed = time.Now()
			return err
		}
	}
	k.block, k.asked = o.Head.Hash, coins
	k.mu.Lock()
	defer k.mu.Unlock()
	k.spent = spent
	return nil
}

// lastSpent returns the coins that the last lookup did not find. The caller must not change the list.
func (k *keptCoins) lastSpent() []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.spent
}
