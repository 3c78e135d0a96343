package follow

import (
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/chains"
)

// scope is what a rescan for new addresses looks for.
type scope struct {
	index     *Index
	addresses map[string]bool
	keys      map[uint64]bool // of the addresses and of their coins, whose spends need not name an address
}

// scope returns the scope of a rescan, or nil if it reads every block for every address.
func (s *State) scope(v chains.View, x *Index, since uint64) *scope {
	if x == nil || v.Watched == nil || since == 0 {
		return nil
	}
	sc := &scope{index: x, addresses: map[string]bool{}, keys: map[uint64]bool{}}
	for n := since; n < s.Known; n++ {
		if addr, ok := v.Watched.Number(n); ok {
			sc.addresses[addr], sc.keys[x.party(addr).key()] = true, true
		}
	}
	s.Coins.Unspent(s.Next, func(k Coin) {
		if sc.keys[Party(k.Program).key()] {
			sc.keys[Spent(k.TxID, k.Output).key()] = true
		}
	})
	return sc
}

// skips reports whether a block is known to have nothing in the scope, and if so returns what the index knows of it.
func (sc *scope) skips(height uint64, hash string) (_ Found, ok bool) {
	if sc == nil {
		return Found{}, false
	}
	b, ok := sc.index.at(height)
	if !ok || b.Hash != hash || slices.ContainsFunc(b.Parties, func(key uint64) bool { return sc.keys[key] }) {
		return Found{}, false
	}
	return Found{Parent: b.Parent, Opaque: len(b.Parties) > 0 && b.Parties[0] == unknownParty}, true
}

// chunk returns how many blocks to read from a height downward, at most limit. It ends above the next
// indexed block, which may be one to skip.
func (sc *scope) chunk(height, limit uint64) uint64 {
	for n := uint64(1); sc != nil && n < limit; n++ {
		if _, ok := sc.index.at(height - n); ok {
			return n
		}
	}
	return limit
}

// packScopes stores Since of both rescans in the waiting one's Hash, which has no other use. Earlier
// releases reject a cursor with a new field, but they ignore this one and drop it whenever they change
// a rescan, and they do nothing for a waiting rescan that begins at the height none.
func (s *State) packScopes() {
	running, waiting := Rescan{First: none}, Rescan{First: none}
	if s.Rescan != nil {
		running = *s.Rescan
	}
	if s.Waiting != nil {
		waiting = *s.Waiting
	}
	if running.Since == 0 && waiting.Since == 0 {
		return
	}
	waiting.Hash = fmt.Sprint(running.Since, waiting.Since)
	s.Rescan, s.Waiting = &running, &waiting
}

// unpackScopes reverses packScopes.
func (s *State) unpackScopes() error {
	w := s.Waiting
	if s.Rescan == nil || w == nil || w.Hash == "" {
		return nil
	}
	if _, err := fmt.Sscan(w.Hash, &s.Rescan.Since, &w.Since); err != nil {
		return fmt.Errorf("%w: scope of the rescan: %w", chains.ErrCursor, err)
	}
	if w.Hash = ""; w.First == none {
		s.Waiting = nil
	}
	if s.Rescan.First == none && s.Waiting == nil {
		s.Rescan = nil
	}
	return nil
}
