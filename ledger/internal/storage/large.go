package storage

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
)

// Large is a Table that can grow without a small limit. It enters the state root by its digest, and a
// snapshot by its rows.
type Large interface {
	Digest() [32]byte
	Len() int
	Clear()
	Encoded() iter.Seq[[]byte]
	Append(b []byte) (rest []byte, err error)
}

func encodeRow[K cmp.Ordered](k K, p any) []byte { return Marshal(Row[K, any]{K: k, V: p}) }

// Clear empties the table, and leaves its copies unchanged.
func (t *tree[K]) Clear() { *t = tree[K]{} }

// Encoded iterates over the encodings of the rows, in ascending order of keys.
func (t *tree[K]) Encoded() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		t.scan(func(k K, p any) bool { return yield(encodeRow(k, p)) })
	}
}

// Append adds the encoded row with which b begins, and returns what follows it. The encoding must be
// canonical, and the key above all others.
func (t *Table[K, V]) Append(b []byte) (rest []byte, err error) {
	var r Row[K, *V]
	if rest, err = DecMode.UnmarshalFirst(b, &r); err != nil {
		return nil, err
	}
	if r.V == nil {
		return nil, ErrNotCanonical
	}
	return rest, t.load(r.K, r.V, b[:len(b)-len(rest)])
}

func (t *tree[K]) load(k K, p any, encoded []byte) error {
	t.part()
	if last, _, ok := t.m.Max(); ok && k <= last || !bytes.Equal(encoded, encodeRow(k, p)) {
		return fmt.Errorf("row %d of a table: %w", t.Len(), ErrNotCanonical)
	}
	t.touch(k)
	t.m.Load(k, p)
	return nil
}
