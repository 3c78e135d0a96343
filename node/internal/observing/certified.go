package observing

import (
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker"
	"github.com/coffer-network/coffer/node/plan"
)

// certifiedView trails the applied ledger with a state that a certificate covers, which no rewind can undo
// (spec: consensus §6.8). It belongs to one goroutine.
type certifiedView struct {
	last    *ledger.State // nil until the first state is certified
	pending *ledger.State // waits for its certificate
}

// advance moves on to the pending state if that is certified by now.
func (c *certifiedView) advance(n worker.Member) {
	if c.pending == nil {
		v, _, ok := worker.Proven(n)
		if !ok {
			return
		}
		c.pending = v
	}
	if _, ok := n.Proof().Certificate(c.pending.Height); !ok {
		return
	}
	if head, err := n.Proof().Head(c.pending.Height); err == nil && head == c.pending.Head {
		c.last = c.pending
	}
	c.pending = nil
}

// counted returns a function that reports whether a chain's follower may forget a deposit. That requires both v and
// the certified state to have counted it.
func (c *certifiedView) counted(v *ledger.State) func(inflow string) bool {
	last := c.last
	return func(inflow string) bool { return last != nil && last.Counted(inflow) && v.Counted(inflow) }
}

// obsolete is like counted, for arrivals that no state from the certified one on can count.
func (c *certifiedView) obsolete(v *ledger.State) func(ledger.InflowFact) bool {
	last := c.last
	return func(f ledger.InflowFact) bool { return last != nil && plan.Obsolete(last, f) && plan.Obsolete(v, f) }
}

// firstBlock returns the height at which a follower without a cursor begins, or 0 for the chain's start.
func (c *certifiedView) firstBlock(v *ledger.State, chain string) uint64 {
	if c.last == nil {
		return 0
	}
	return min(plan.FirstBlock(c.last, chain), plan.FirstBlock(v, chain))
}

// uncertifiedAddresses returns how many addresses v has registered beyond the certified state.
func (c *certifiedView) uncertifiedAddresses(v *ledger.State) uint64 {
	n := v.Watched.Len()
	if c.last != nil {
		n -= min(n, c.last.Watched.Len())
	}
	return uint64(n)
}
