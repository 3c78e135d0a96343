package follow

import (
	"context"
	"fmt"
	"slices"

	"github.com/coffer-network/coffer/chains"
)

// Search is a walk down from the head that looks for missing seeds and nothing else. It is separate from
// rescans because it may need blocks that the chain node has pruned, and no other work may wait for it.
type Search struct {
	Upto uint64 `cbor:"1,keyasint"` // heights below it are still to be read
	Hash string `cbor:"2,keyasint"` // of the block at Upto−1
}

// Lack marks a seed as missing. Any block may spend a newly missing seed, so the search then starts again.
func (s *State) Lack(k Coin) {
	if !s.Coins.is(k, Missing) {
		s.Coins.Seed(k, Missing)
		s.Search = nil
	}
}

// Seek reads up to lim.Steps further blocks of the search for the missing seeds. It ends as soon as each
// has been met, either where it is spent or where it is created. Seeds that are not met down to their own
// heights become absent. After an error, the state is valid and includes the progress made.
func (s *State) Seek(ctx context.Context, v chains.View, src Source, lim Limits, missing []Coin) error {
	w := s.Want(v)
	w.early = true
	for left := lim.Steps; len(missing) > 0; left-- {
		at := Search{Upto: s.Next}
		if s.Search != nil && s.Search.Upto < s.Next {
			at = *s.Search
		}
		if !slices.ContainsFunc(missing, func(k Coin) bool { return max(k.Height, lim.Start) < at.Upto }) {
			for _, k := range missing {
				s.Coins.Seed(k, Absent)
			}
			break
		}
		if left == 0 {
			return nil
		}
		height := at.Upto - 1
		if ours := s.Hash(height); ours != "" {
			at.Hash = ours
		}
		found, err := read(ctx, w, src, nil, height, height)
		if err != nil {
			return err
		}
		f := found[0]
		if f.Hash != at.Hash {
			return fmt.Errorf("%w: block %d is %s, but this node has %s", chains.ErrEndpoint, height, f.Hash, at.Hash)
		}
		s.add(s.aboutMissing(f))
		s.Search = &Search{Upto: height, Hash: f.Parent}
		missing = slices.DeleteFunc(missing, func(k Coin) bool {
			return !s.Coins.is(k, Missing) || s.Coins.SpentAt(k.TxID, k.Output) != 0
		})
	}
	s.Search = nil
	return nil
}

// aboutMissing returns the part of a block that concerns missing seeds. Any other coin would come back
// without its spend.
func (s *State) aboutMissing(f Found) Found {
	part := Found{Block: f.Block}
	part.Coins = slices.DeleteFunc(f.Coins, func(k Coin) bool { return !s.Coins.is(k, Missing) })
	names := map[string]bool{}
	for _, g := range f.Gone {
		if k := (Coin{TxID: g.TxID, Output: g.Output}); s.Coins.is(k, Missing) {
			part.Gone, names[s.Name(k)] = append(part.Gone, g), true
		}
	}
	part.Spends = slices.DeleteFunc(f.Spends, func(p Spend) bool { return !names[p.Resource] })
	return part
}
