package follow

import "encoding/binary"

// Doubt says why a coin that the follower has taken from the ledger does not count. It is stored in the
// highest byte of the coin's value, which no amount reaches. Meeting the coin in a block clears it, and
// meeting its spend overrides it.
type Doubt byte

const (
	Verified   Doubt = iota
	Unverified       // The chain node has not been asked yet.
	Missing          // The chain node does not have it unspent, and the follower searches for its spend.
	Absent           // The follower has read all blocks since its height, and none creates or spends it.
)

// Begin moves a follower that has read no block up to a height.
func (s *State) Begin(first uint64) {
	if len(s.Blocks) == 0 && first > s.Next {
		s.Next, s.First = first, first
	}
}

// Rescanning reports whether the block at a height may still be read again.
func (s *State) Rescanning(height uint64) bool { return s.low() <= height }

// Has reports whether a coin is known, be it doubtful or spent.
func (c *Coins) Has(k Coin) bool { return c.has(k.TxID, k.Output) }

// is reports whether a coin is known with the given doubt.
func (c *Coins) is(k Coin, d Doubt) bool {
	_, i, _ := c.find(k.TxID, k.Output)
	return c.Has(k) && Doubt(c.record(i)[atSats]) == d
}

// Adopt enters a coin of the ledger as an unverified seed, with its spend if the follower has seen that.
func (s *State) Adopt(k Coin) {
	s.Coins.Seed(k, Unverified)
	if p, ok := s.Spends[s.Name(k)]; ok {
		s.Coins.spend(Gone{k.TxID, k.Output}, p.Height, false)
	}
}

// Seed enters an unspent coin that was not read from a block, or changes the doubt about it.
func (c *Coins) Seed(k Coin, d Doubt) {
	k.Sats |= uint64(d) << doubtShift
	c.arrive(k)
}

// Doubtful returns, by their doubt, the seeded coins that are neither verified nor spent. It forgets
// those that are no longer wanted.
func (c *Coins) Doubtful(wanted func(Coin) bool) map[Doubt][]Coin {
	all := map[Doubt][]Coin{}
	c.filter(func(r []byte) bool {
		d := Doubt(r[atSats])
		if d == Verified || binary.BigEndian.Uint32(r[atSpent:]) != 0 {
			return true
		}
		k := coinOf(r)
		if !wanted(k) {
			return false
		}
		all[d] = append(all[d], k)
		return true
	})
	return all
}
