package signing

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
)

// sharedFence is the fence that all of a Signer's jobs in one lane use. Jobs of other lanes never wait for it.
type sharedFence struct {
	turn  chan struct{} // held during a query; a channel, so that a cancelled job stops waiting
	coins Fence         // guarded by turn

	mu   sync.Mutex
	next *sharedQuery // collects the resources of the jobs that wait for the turn
}

// sharedQuery asks a chain about the resources of several jobs at once. Its answer is guarded by the fence's turn.
type sharedQuery struct {
	resources map[string]bool

	answered bool
	gone     []string
	err      error
}

func newSharedFence() *sharedFence { return &sharedFence{turn: make(chan struct{}, 1)} }

func (f *sharedFence) inTurn(ctx context.Context, do func() error) error {
	select {
	case f.turn <- struct{}{}:
		defer func() { <-f.turn }()
		return do()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// checkCoins fails unless all free coins of v on a chain were unspent, whenever the attempt was planned: an outdated
// ledger may learn only later of the spent coin that reveals it as outdated. The chain is asked only about coins that
// are new to the fence.
func (f *sharedFence) checkCoins(ctx context.Context, v *ledger.State, name string, c chains.Chain) error {
	return f.inTurn(ctx, func() error { return f.coins.checkCoins(ctx, v, name, c) })
}

// sharedChain is a chain whose callers of Consumed share their queries. The jobs of a backlog all ask about the same
// free payout numbers. If each did so alone, a slow endpoint would answer them seconds apart, and members would miss
// each other's sessions.
type sharedChain struct {
	chains.Chain
	fence *sharedFence
}

// Consumed answers from a query that begins after the call, so its answer is as recent as that of a query of its own.
func (c sharedChain) Consumed(ctx context.Context, resources []string) (gone []string, err error) {
	q := c.fence.join(resources)
	err = c.fence.inTurn(ctx, func() error {
		if !q.answered {
			q.gone, q.err = c.Chain.Consumed(ctx, c.fence.seal(q))
			q.answered = ctx.Err() == nil // Otherwise the next job asks again.
		}
		gone = slices.DeleteFunc(slices.Clone(q.gone), func(name string) bool { return !slices.Contains(resources, name) })
		return q.err
	})
	return gone, err
}

// join adds resources to the query that has not begun yet.
func (f *sharedFence) join(resources []string) *sharedQuery {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.next == nil {
		f.next = &sharedQuery{resources: map[string]bool{}}
	}
	for _, name := range resources {
		f.next.resources[name] = true
	}
	return f.next
}

// seal returns the resources of a query, which no job can join any more.
func (f *sharedFence) seal(q *sharedQuery) []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.next == q {
		f.next = nil
	}
	return slices.Sorted(maps.Keys(q.resources))
}
