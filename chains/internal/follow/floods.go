package follow

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
)

// Anybody can send tiny amounts faster than members attest them, and a follower encodes its state in every step. It
// therefore forgets the smallest arrivals of a flood, which a rescan can find again.

const (
	// MaxDust is how many arrivals of dust a follower keeps for each asset. They add about 2 MB to its cursor, and
	// members need an hour to attest them at two a second.
	MaxDust = 8_192
	// maxEvents bounds the other deposits and spends. Each of them is worth a pool's minimum, and is dropped once it
	// is counted and deep.
	maxEvents = 1 << 20
	// giftBlocks is the depth from which an output that the ledger does not follow is taken for a stranger's. The cluster's
	// own change is followed much earlier.
	giftBlocks = 14 * Window
)

// ExcessDust returns the IDs of the arrivals to forget: the smallest, where an asset has more than MaxDust of them. Those
// that need no attestation have a limit of their own, so that they displace no deposit.
func ExcessDust(v chains.View, arrivals iter.Seq[ledger.InflowFact]) map[string]bool {
	type kind struct {
		asset   string
		settled bool
	}
	byAsset := map[kind][]ledger.InflowFact{}
	for f := range arrivals {
		if v.Dust != nil && v.Dust(f) {
			k := kind{f.Asset, v.Counted != nil && v.Counted(f.ID) || v.Obsolete != nil && v.Obsolete(f) || slices.Contains(v.Vaults, f.Address)}
			byAsset[k] = append(byAsset[k], f)
		}
	}
	excess := map[string]bool{}
	for _, dust := range byAsset {
		if len(dust) <= MaxDust {
			continue
		}
		slices.SortFunc(dust, func(a, b ledger.InflowFact) int { // Members keep the same ones, so those reach their quorum.
			return cmp.Or(b.Amount.Cmp(a.Amount), cmp.Compare(a.Height, b.Height), strings.Compare(a.ID, b.ID))
		})
		for _, f := range dust[MaxDust:] {
			excess[f.ID] = true
		}
	}
	return excess
}

// Shrink forgets excess dust. It fails with chains.ErrPicture if the state still holds too many events.
func (s *State) Shrink(v chains.View) error {
	if len(s.Inflows) > MaxDust {
		for id := range ExcessDust(v, maps.Values(s.Inflows)) {
			delete(s.Inflows, id)
		}
	}
	if len(s.Inflows)+len(s.Spends) > maxEvents { // A step that fails is not pruned, so it would never succeed again.
		s.pruneInflows(v)
	}
	if n := len(s.Inflows) + len(s.Spends); n > maxEvents {
		return fmt.Errorf("%w: %d, at most %d", chains.ErrPicture, n, maxEvents)
	}
	return nil
}

// MakeRoom is called before each group of blocks is read, so that the limit on events also holds during a step.
func (w Want) MakeRoom() error {
	if len(w.state.Inflows)+len(w.state.Spends) <= maxEvents {
		return nil
	}
	return w.state.Shrink(w.view)
}

// forgetGifts keeps only the largest MaxDust of the old unspent outputs that the ledger neither follows nor can still
// count. The others are then missing from Held.Strangers, on which nothing depends.
func (s *State) forgetGifts(v chains.View) {
	if s.Coins.Len() <= MaxDust || v.Coin == nil || v.Dust == nil {
		return
	}
	var gifts []Coin
	s.Coins.Unspent(s.Next-min(s.Next, giftBlocks), func(k Coin) {
		name := s.Name(k)
		if _, shown := s.Inflows[name]; !shown && !v.Coin(name) && s.Coins.SpentAt(k.TxID, k.Output) == 0 {
			gifts = append(gifts, k)
		}
	})
	if len(gifts) <= MaxDust {
		return
	}
	slices.SortStableFunc(gifts, func(a, b Coin) int { return cmp.Compare(b.Sats, a.Sats) })
	excess := map[Gone]bool{}
	for _, k := range gifts[MaxDust:] {
		excess[Gone{k.TxID, k.Output}] = true
	}
	s.Coins.filter(func(r []byte) bool { return !excess[Gone{[32]byte(r), binary.BigEndian.Uint32(r[32:])}] })
}
