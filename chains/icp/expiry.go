package icp

import (
	"cmp"
	"context"
	"maps"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
)

// drift bounds how much earlier than its transfer's creation time a block can be dated. Ledgers allow one minute.
const drift = 2 * time.Minute

// expiryMargin is how long after its expiry a call may still pay. The expiry limits only when a call
// starts. The ledgers that Coffer supports transfer in that same step, so this is a precaution.
const expiryMargin = time.Minute

// prove returns the anchors that have expired unpaid. Once the network has certified a time after the expiry
// of an anchor's newest envelope, it searches all blocks of the period in which the anchor could have been
// used. The follower's state is not enough: the follower may have read a block before it knew the paying
// account, or started above that block, and a payout that is reported as unpaid is paid again.
//
// A search that needs more requests than the step has left, or that fails, continues in the next step.
// Nothing is reported until it is complete.
func (c *Chain) prove(ctx context.Context, src *source) (dead []chains.SeenSpend, err error) {
	next := &search{due: map[string]uint64{}, rest: src.tip, since: src.tip.time}
	for _, a := range src.view.Anchors {
		p := newest(a).Numbered
		if _, seen := src.state.Spends[a.Name]; seen || src.tip.time <= p.Expiry*1_000_000+uint64(expiryMargin) {
			continue
		}
		if c.proven(a.Name, p.Expiry) {
			dead = append(dead, expired(a))
			continue
		}
		next.due[a.Name], next.since = p.Expiry, min(next.since, p.Created*1_000_000)
	}
	s := c.takeSearch(src.id, next)
	if len(next.due) == 0 {
		return dead, nil
	}
	err = s.run(ctx, src)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil || s.rest.length > 0 {
		c.searches[string(src.id)] = s
		return dead, err
	}
	for _, a := range src.view.Anchors {
		// An anchor that has had another attempt since the search began needs a newer tip.
		expiry, searched := s.due[a.Name]
		if _, seen := src.state.Spends[a.Name]; searched && !seen && next.due[a.Name] == expiry {
			dead = append(dead, expired(a))
			c.dead[a.Name] = expiry
		}
	}
	return dead, nil
}

// search is a walk back from a certified tip that looks for the payments of expired anchors.
type search struct {
	due   map[string]uint64 // expiry in ms by anchor; each is before the time of the tip
	since uint64            // earliest creation time of their transfers, in ns
	rest  tip               // the blocks that remain to be read; none if the walk is complete
	paid  []block           // the payments found so far
}

// takeSearch removes and returns a ledger's unfinished search. If there is none, it returns next.
func (c *Chain) takeSearch(canister []byte, next *search) *search {
	c.mu.Lock()
	defer c.mu.Unlock()
	s, ok := c.searches[string(canister)]
	if !ok {
		return next
	}
	delete(c.searches, string(canister))
	return s
}

// run continues the walk, and records the payments that it has found in the follower's state.
func (s *search) run(ctx context.Context, src *source) error {
	blocks := 0
	var unknown error
	err := src.back(ctx, s.rest, func(b block) bool {
		if unknown = b.checkDecoded(func(id string) bool { return src.pays[id] }); unknown != nil {
			return true
		}
		if _, due := s.due[paidBy(b.from, b.number)]; due && !src.imitates(paidBy(b.from, b.number), b.identity()) {
			s.paid = append(s.paid, b)
		}
		if b.time+uint64(drift) < s.since {
			s.rest = tip{}
			return true
		}
		s.rest = tip{length: b.height, hash: b.parent}
		blocks++
		return blocks%atOnce == 0 && src.exhausted()
	})
	if err = cmp.Or(err, unknown); err != nil {
		return err
	}
	for _, b := range s.paid {
		place, err := src.place(ctx, b)
		if err != nil {
			return err
		}
		src.state.Spends[paidBy(b.from, b.number)] = spend(b, place)
	}
	return nil
}

// expired returns the outcome of an anchor whose envelopes have all expired without producing a block.
func expired(a chains.Anchor) chains.SeenSpend {
	return chains.SeenSpend{Anchor: a.Name, Batch: a.Batch, Attempt: newest(a).K, Final: true, Outcome: ledger.OutcomeExpired}
}

func (c *Chain) proven(anchor string, expiry uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	at, ok := c.dead[anchor]
	return ok && at == expiry
}

// forget drops the proofs of expiry for batches that are no longer open.
func (c *Chain) forget(v chains.View) {
	open := make(map[string]bool, len(v.Anchors))
	for _, a := range v.Anchors {
		if p := newest(a).Numbered; p != nil {
			open[paidBy(payer(p), p.Number)] = true
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.dead, func(anchor string, _ uint64) bool { return !open[anchor] })
}

// newest returns the last attempt of a batch, which expires after all others.
func newest(a chains.Anchor) (t ledger.Attempt) {
	if n := len(a.Attempts); n > 0 {
		t = a.Attempts[n-1]
	}
	return t
}
