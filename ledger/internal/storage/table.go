package storage

import (
	"cmp"
	"fmt"
	"iter"
	"strings"

	"github.com/fxamacker/cbor/v2"
	"github.com/tidwall/btree"
)

// Table is a sorted copy-on-write map. A copy takes constant time and shares all nodes with the original
// until either changes them. This gives Apply its rollback, readers their view, and snapshots a frozen state.
//
// A stored value must never be changed in place: replace a slice inside it instead of writing to it. The tree
// holds pointers, because a write copies the nodes on its path and most values are much larger than their keys.
type Table[K cmp.Ordered, V any] struct{ tree[K] }

// Untyped is a Table without the methods that know the type of its values. A package that imports
// an Untyped compiles only the functions that it calls, such as [Get]. A *Untyped converts to a *Table.
type Untyped[K cmp.Ordered] struct{ tree[K] }

// Get is [Table.Get] for a table whose values have the type V.
func Get[V any, K cmp.Ordered](t *Untyped[K], k K) (v V, ok bool) {
	if p := t.find(k); p != nil {
		return *p.(*V), true
	}
	return v, false
}

// All is [Table.All] for a table whose values have the type V.
func All[V any, K cmp.Ordered](t *Untyped[K]) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		t.scan(func(k K, p any) bool { return yield(k, *p.(*V)) })
	}
}

// From is [Table.From] for a table whose values have the type V.
func From[V any, K cmp.Ordered](t *Untyped[K], k K) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		t.ascend(k, func(k K, p any) bool { return yield(k, *p.(*V)) })
	}
}

// tree is the part of a table that does not depend on the type of its values. Every package that names State compiles
// all methods of its fifty tables again, and fifty kinds of B-tree took longer than the package's own code.
type tree[K cmp.Ordered] struct {
	m      *btree.Map[K, any] // values are *V; nil if empty
	shared bool               // a copy may share the nodes, so they are copied before a write

	changes *change[K] // since the last Digest; nil if there was none
}

func (t *Table[K, V]) Get(k K) (v V, ok bool) {
	if p := t.Row(k); p != nil {
		return *p, true
	}
	return v, false
}

// Row returns a read-only pointer to the value of k, or nil.
func (t *Table[K, V]) Row(k K) *V {
	if p := t.find(k); p != nil {
		return p.(*V) // A value of another type is a bug, not a missing row.
	}
	return nil
}

// At returns the value of k, or the zero value.
func (t *Table[K, V]) At(k K) V { v, _ := t.Get(k); return v }

func (t *Table[K, V]) Put(k K, v V) { t.set(k, &v) }

// All iterates in ascending order of keys. The table must not change meanwhile.
func (t *Table[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		t.scan(func(k K, p any) bool { return yield(k, *p.(*V)) })
	}
}

// First is the row of the smallest key.
func (t *Table[K, V]) First() (k K, v V, ok bool) {
	k, p, ok := t.min()
	if ok {
		v = *p.(*V)
	}
	return k, v, ok
}

// From iterates in ascending order, beginning at the first key ≥ k.
func (t *Table[K, V]) From(k K) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		t.ascend(k, func(k K, p any) bool { return yield(k, *p.(*V)) })
	}
}

// Down iterates in descending order, beginning at the last key ≤ k.
func (t *Table[K, V]) Down(k K) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		t.descend(k, func(k K, p any) bool { return yield(k, *p.(*V)) })
	}
}

// UnmarshalCBOR reads what MarshalCBOR wrote. Unmarshal then compares the encoding of the whole
// value with its input, which detects unsorted and duplicate rows.
func (t *Table[K, V]) UnmarshalCBOR(b []byte) error {
	return t.unmarshal(b, func(b []byte) (K, any, []byte, error) {
		var r Row[K, *V]
		b, err := DecMode.UnmarshalFirst(b, &r)
		if err == nil && r.V == nil {
			err = ErrNotCanonical
		}
		return r.K, r.V, b, err
	})
}

func (t *tree[K]) find(k K) any {
	if t.m == nil {
		return nil
	}
	p, _ := t.m.Get(k)
	return p
}

func (t *tree[K]) Has(k K) bool   { return t.find(k) != nil }
func (t *tree[K]) set(k K, p any) { t.part(); t.touch(k); t.m.Set(k, p) }
func (t *tree[K]) Delete(k K)     { t.part(); t.touch(k); t.m.Delete(k) }

// IsZero reports whether the table is empty, so that a field with omitzero is left out.
func (t tree[K]) IsZero() bool { return t.Len() == 0 }

func (t *tree[K]) Len() int {
	if t.m == nil {
		return 0
	}
	return t.m.Len()
}

// Share marks the table as shared, after which it may be copied by assignment. A write to any copy
// leaves the others unchanged.
func (t *tree[K]) Share() { t.shared = true }

// part gives the table its own tree, which copies each shared node before it writes to it.
func (t *tree[K]) part() {
	switch {
	case t.m == nil:
		t.m = btree.NewMap[K, any](nodeDegree)
	case t.shared:
		m := *t.m // Copy writes to its receiver, which other goroutines may be reading.
		t.m = m.Copy()
	}
	t.shared = false
}

// nodeDegree keeps nodes small, since every write copies some of them.
const nodeDegree = 8

func (t *tree[K]) scan(yield func(K, any) bool) {
	if t.m != nil {
		t.m.Scan(yield)
	}
}

func (t *tree[K]) min() (k K, p any, ok bool) {
	if t.m == nil {
		return k, nil, false
	}
	return t.m.Min()
}

func (t *tree[K]) ascend(k K, yield func(K, any) bool) {
	if t.m != nil {
		t.m.Ascend(k, yield)
	}
}

func (t *tree[K]) descend(k K, yield func(K, any) bool) {
	if t.m != nil {
		t.m.Descend(k, yield)
	}
}

// Keys returns all keys, ascending; for loops that change the table.
func (t *tree[K]) Keys() []K {
	if t.m == nil {
		return nil
	}
	return t.m.Keys()
}

type Row[K cmp.Ordered, V any] struct {
	_ struct{} `cbor:",toarray"`
	K K
	V V
}

// MarshalCBOR writes the rows in ascending order, so equal tables are equal bytes.
func (t tree[K]) MarshalCBOR() ([]byte, error) {
	list := make([]Row[K, any], 0, t.Len())
	t.scan(func(k K, p any) bool {
		list = append(list, Row[K, any]{K: k, V: p})
		return true
	})
	return EncMode.Marshal(list)
}

// unmarshal decodes row by row, so that a forged array length cannot cause a large allocation.
func (t *tree[K]) unmarshal(b []byte, first func([]byte) (K, any, []byte, error)) error {
	n, b, err := ArrayOf(b)
	if err != nil {
		return err
	}
	*t = tree[K]{m: btree.NewMap[K, any](nodeDegree)}
	for range n {
		var k K
		var p any
		if k, p, b, err = first(b); err != nil {
			return err
		}
		t.m.Load(k, p)
	}
	if len(b) > 0 {
		return ErrNotCanonical
	}
	return nil
}

// ArrayOf reads the head of a CBOR array, in its shortest form.
func ArrayOf(b []byte) (elements uint64, rest []byte, err error) {
	const array = 4 << 5
	if len(b) == 0 || b[0]>>5 != array>>5 {
		return 0, nil, fmt.Errorf("a table: %w", ErrNotCanonical)
	}
	short, size := uint64(b[0]&31), 0
	switch short {
	default:
		if short > 23 {
			return 0, nil, fmt.Errorf("a table: %w", ErrNotCanonical)
		}
		return short, b[1:], nil
	case 24, 25, 26, 27:
		size = 1 << (short - 24)
	}
	if len(b) < 1+size {
		return 0, nil, fmt.Errorf("a table: %w", ErrNotCanonical)
	}
	for _, x := range b[1 : 1+size] {
		elements = elements<<8 | uint64(x)
	}
	return elements, b[1+size:], nil
}

var (
	_ cbor.Marshaler   = Table[string, int]{}
	_ cbor.Unmarshaler = (*Table[string, int])(nil)
)

// KeysBelow returns the first keys of a table that begin with a prefix, without that prefix.
func KeysBelow[V any](t *Table[string, V], prefix string, most int) []string {
	var keys []string
	for key := range t.From(prefix) {
		rest, ok := strings.CutPrefix(key, prefix)
		if !ok || len(keys) == most {
			break
		}
		keys = append(keys, rest)
	}
	return keys
}
