package ethereum

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/ledger"
)

// rollupState is the memory of a rollup's follower.
type rollupState struct {
	*follow.State
	rollupCursor
	start uint64 // the chain's first height of interest
}

// rollupCursor is the encoded state. Several endpoints take turns on it, and only their chain views are confirmed. So a
// field may hold only what a view shows, what follows from a block hash that a view shows, or what is harmless if it is
// false. Whatever else an endpoint says belongs in its adapter's memory, and so does wall-clock time.
//
// The record of finished work is the exception: an endpoint that omits a deposit also moves the scan and the audit past
// it, and a spend that is kept for later is confirmed only once a view shows it.
type rollupCursor struct {
	Follower []byte `cbor:"1,keyasint"` // follow.State

	Target    uint64 `cbor:"2,keyasint"` // the height below which the logs are to be read now
	HeadTime  uint64 `cbor:"3,keyasint"` // timestamp of the head
	FinalHash string `cbor:"4,keyasint"`
	FinalTime uint64 `cbor:"5,keyasint"`

	// Entered are the heights of the recent blocks whose deposits were entered, sorted.
	Entered []uint64 `cbor:"6,keyasint"`
	// Doubted has the current hash, if there is one, at each height where the ledger may know a spend in a block
	// that has left the best chain.
	Doubted table[uint64, string] `cbor:"7,keyasint"`

	// Unsearched are the senders whose nonces are to be checked, each with a measure of the work that is left:
	// 1 before its search has begun, and more afterwards.
	Unsearched table[string, uint64] `cbor:"8,keyasint"`
	// Kept is the nonce of a vault up to which its spends were found for View.KeepSpendsFrom. A spend that a false
	// value skips is still searched for when the view asks about it.
	Kept table[string, uint64] `cbor:"9,keyasint"`
	// Turn is the number of the watched address whose nonce is checked next.
	Turn uint64 `cbor:"10,keyasint"`

	Audit audit `cbor:"11,keyasint"`
}

// table is a map that is encoded as a sorted list, because the codec allows a map only 1,024 entries.
type table[K cmp.Ordered, V any] map[K]V

type tableRow[K cmp.Ordered, V any] struct {
	_     struct{} `cbor:",toarray"`
	Key   K
	Value V
}

func (t table[K, V]) MarshalCBOR() ([]byte, error) {
	var rows []tableRow[K, V]
	for _, key := range slices.Sorted(maps.Keys(t)) {
		rows = append(rows, tableRow[K, V]{Key: key, Value: t[key]})
	}
	return ledger.Marshal(rows), nil
}

func (t *table[K, V]) UnmarshalCBOR(b []byte) error {
	var rows []tableRow[K, V]
	err := ledger.Unmarshal(b, &rows)
	*t = make(table[K, V], len(rows))
	for _, row := range rows {
		(*t)[row.Key] = row.Value
	}
	return err
}

func (r *rollup) load(cur chains.Cursor) (s *rollupState, err error) {
	s = &rollupState{start: r.param.Start}
	if len(cur) > 0 {
		if err := ledger.Unmarshal(cur, &s.rollupCursor); err != nil {
			return nil, fmt.Errorf("%w: %w", chains.ErrCursor, err)
		}
		if len(s.Follower) == 0 {
			return nil, fmt.Errorf("%w: it is not that of a rollup", chains.ErrCursor)
		}
	}
	if s.Doubted == nil {
		s.Doubted = map[uint64]string{}
	}
	for _, m := range []*table[string, uint64]{&s.Unsearched, &s.Kept} {
		if *m == nil {
			*m = map[string]uint64{}
		}
	}
	s.State, err = follow.Load(s.Follower, r.param.CAIP2, r.param.Start)
	return s, err
}

func (s *rollupState) cursor() chains.Cursor {
	s.Follower = s.Cursor()
	return ledger.Marshal(s.rollupCursor)
}

func (r *rollup) rescan(cur chains.Cursor, height uint64) (chains.Cursor, error) {
	s, err := r.load(cur)
	if err != nil {
		return cur, err
	}
	s.Look(max(s.start, height), true)
	return s.cursor(), nil
}

// floor is the first block that the follower has read.
func (s *rollupState) floor() uint64 { return max(s.start, s.First) }

// behind is the number of blocks whose logs are due.
func (s *rollupState) behind() uint64 { return s.Target - min(s.Target, s.Next) }

// prune forgets what is of no more interest.
func (s *rollupState) prune(v chains.View) {
	anchors, recorded := map[string]bool{}, map[uint64]bool{}
	for _, a := range v.Anchors {
		anchors[a.Name], recorded[a.Height] = true, true
	}
	// A window of blocks passes within one range, so ignored transfers stay until they are final instead.
	ignored := slices.DeleteFunc(slices.Clone(s.Ignored), func(i follow.Ignored) bool { return i.Height+follow.Window < s.Final })
	s.Prune(v, s.Next, func(p follow.Spend) bool {
		return anchors[p.Resource] || beyond(v.Sequence, p.Resource) || v.KeepsSpendsAt(p.Height) || p.Height > s.Final
	})
	s.Ignored = ignored
	s.Entered = slices.DeleteFunc(s.Entered, func(height uint64) bool { return height < s.Audit.From })
	maps.DeleteFunc(s.Doubted, func(height uint64, _ string) bool { return height <= s.Final && !recorded[height] })
}
