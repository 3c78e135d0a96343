package follow

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/chains"
)

// Setback takes the result of backward work: a rescan, the verification of seeds or the search for missing
// ones. Such work never fails a step and is never skipped. It keeps its progress and stays pending, and
// Observe reports why it is stuck.
//
// Work that made progress before a transient error is only slow. Setback reports whether the work is stuck.
func (s *State) Setback(progress bool, err error) bool {
	if err == nil || progress && Transient(err) {
		return false
	}
	s.stuck = errors.Join(s.stuck, err)
	return true
}

// rescan continues the running rescan and then the waiting one, by up to lim.Steps blocks in all. A rescan that is
// stuck holds up the waiting one. Setting it aside would gain little, because the member signs nothing meanwhile.
func (s *State) rescan(ctx context.Context, w Want, src Source, lim Limits) {
	for left := lim.Steps; s.Rescan != nil && len(s.Blocks) > 0; {
		r, from := s.Rescan, s.Rescan.Upto
		if err := s.walk(ctx, w, src, lim, r, &left); err != nil && s.Setback(r.Upto < from, fmt.Errorf("rescan: %w", err)) {
			s.reportRescan(from)
		}
		if r.Upto > r.First {
			return
		}
		next := s.Waiting
		s.Rescan, s.Waiting = nil, nil
		if next != nil {
			s.look(*next)
		}
	}
}

// reportRescan records that the running rescan is stuck, if an operator has requested it. It has read the blocks from
// lowest on. A request that waits behind it would end with it, so the report covers that too.
func (s *State) reportRescan(lowest uint64) {
	if !s.Rescan.Early {
		return
	}
	first := s.Rescan.First
	if s.Waiting != nil && s.Waiting.Early {
		first = min(first, s.Waiting.First)
	}
	s.stuckRescans = []chains.StuckRescan{{First: first, Lowest: lowest}}
}

// RescanStuck records that the running rescan cannot proceed, for an adapter that finds this out itself.
func (s *State) RescanStuck() {
	if s.Rescan != nil {
		s.reportRescan(s.Rescan.Upto)
	}
}

// StuckRescans returns the value for chains.Observations, even after a step has failed.
func (s *State) StuckRescans() []chains.StuckRescan { return s.stuckRescans }

// needed returns the lowest height that a rescan must read even if no operator wants it, or none.
func (r *Rescan) needed() uint64 {
	switch {
	case !r.Early:
		return r.First
	case r.Needed != nil:
		return *r.Needed
	}
	return none
}

// EndRescans gives up the operator's rescans if the view asks for that, and reports whether there were any. The
// follower then knows at least as much as before the request. The search for new addresses continues.
func (s *State) EndRescans(v chains.View) (ended bool) {
	if !slices.Contains(v.EndRescans, "") {
		return false
	}
	for _, r := range []*Rescan{s.Rescan, s.Waiting} {
		if r != nil && r.Early {
			r.First, r.Early, r.Needed, ended = r.needed(), false, nil, true // The next step drops one that has nothing to read.
		}
	}
	return ended
}

// walk moves a rescan down, and deducts the blocks that it reads from left. After an error, r is at the
// first block that is still to be read.
func (s *State) walk(ctx context.Context, w Want, src Source, lim Limits, r *Rescan, left *uint64) error {
	r.Upto = min(r.Upto, s.Next) // Blocks that a fork replaced were already read again for all addresses.
	w.early, w.scope = r.Early, s.scope(w.view, lim.Index, r.Since)
	for r.Upto > r.First && lim.allows(*left) {
		if ours := s.Hash(r.Upto - 1); ours != "" {
			r.Hash = ours
		}
		if f, ok := w.scope.skips(r.Upto-1, r.Hash); ok {
			s.add(f)
			r.Upto, r.Hash = r.Upto-1, f.Parent
			continue
		}
		n := w.scope.chunk(r.Upto-1, min(*left, lim.Chunk, r.Upto-r.First))
		found, err := read(ctx, w, src, lim.Index, r.Upto-n, r.Upto-1)
		if err != nil {
			return err
		}
		*left -= n
		for _, f := range slices.Backward(found) {
			switch {
			case f.Hash != r.Hash && f.Height >= s.Blocks[0].Height:
				return fmt.Errorf("block %d: %w", f.Height, errMoved)
			case f.Hash != r.Hash:
				return fmt.Errorf("%w: block %d is %s, but this node has %s", chains.ErrEndpoint, f.Height, f.Hash, r.Hash)
			case f.Incomplete:
				return fmt.Errorf("the chain node has pruned the receipts of block %d, so a deposit may have been missed", f.Height)
			}
			// A walk down meets the spend of a coin first, and does not know it. So blocks above a
			// coin that is new are read once more, now that it is known.
			if f.Hidden && slices.ContainsFunc(f.Coins, func(k Coin) bool { return !s.Coins.is(k, Verified) }) {
				s.look(Rescan{First: f.Height, Since: r.Since})
			}
			s.add(f)
			r.Upto, r.Hash = f.Height, f.Parent
		}
	}
	return nil
}

// again is how many blocks are still to be read again.
func (s *State) again() (n uint64) {
	if r := s.Rescan; r != nil && r.Upto > r.First {
		n += r.Upto - r.First
	}
	if r := s.Waiting; r != nil && s.Next > r.First {
		n += s.Next - r.First
	}
	return n
}

// low is the lowest height that is still to be read again.
func (s *State) low() uint64 {
	low := uint64(none)
	for _, r := range []*Rescan{s.Rescan, s.Waiting} {
		if r != nil {
			low = min(low, r.First)
		}
	}
	return low
}
