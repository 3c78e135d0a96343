package follow

import (
	"fmt"

	"github.com/coffer-network/coffer/chains"
)

// A follower of a chain with very many blocks reads ranges instead of calling Step. Its State holds only the head
// in Blocks, and the follower itself detects forks.

// Admit starts a rescan for the addresses of a view that the follower has not looked for yet.
func (s *State) Admit(v chains.View, start uint64) {
	s.admit(v, Limits{Start: start, Index: new(Index)}) // With an index, the rescan leaves the older addresses out.
}

// Add enters what a block holds. Entering it twice changes nothing.
func (s *State) Add(f Found) { s.add(f) }

// Advance makes a block the head, after the range up to it has been read.
func (s *State) Advance(head Block) { s.Blocks, s.Next = []Block{head}, head.Height+1 }

// Pending returns how many blocks the rescans still have to read.
func (s *State) Pending() uint64 { return s.again() }

// RangeReader reads the newest part of the range first … last for some addresses, and returns the lowest height
// that it has covered.
type RangeReader func(first, last uint64, addresses []string, w Want) (lowest uint64, err error)

// RescanRanges continues the rescans until they end, or until more returns false after a range. After an error,
// the state is valid and includes the progress made.
func (s *State) RescanRanges(v chains.View, more func() bool, read RangeReader) error {
	for s.Rescan != nil {
		r, w := s.Rescan, s.Want(v)
		w.early = r.Early
		addresses := Numbers(v.Watched, r.Since, s.Known)
		for r.Upto = min(r.Upto, s.Next); r.Upto > r.First && len(addresses) > 0; {
			lowest, err := read(r.First, r.Upto-1, addresses, w)
			if err != nil {
				return fmt.Errorf("rescan: %w", err)
			}
			if r.Upto = lowest; r.Upto > r.First && !more() {
				return nil
			}
		}
		next := s.Waiting
		if s.Rescan, s.Waiting = nil, nil; next != nil {
			s.look(*next)
		}
	}
	return nil
}

// Numbers returns the watched addresses with the numbers from … to−1.
func Numbers(w chains.Watched, from, to uint64) (addresses []string) {
	for n := from; w != nil && n < min(to, w.Registered()); n++ {
		if a, ok := w.Number(n); ok {
			addresses = append(addresses, a)
		}
	}
	return addresses
}
