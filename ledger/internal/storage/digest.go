package storage

import (
	"cmp"
	"crypto/sha256"
	"crypto/sha3"
	"encoding/binary"

	"github.com/tidwall/btree"
)

// A table's digest is a multiset hash of its rows: LtHash, the lattice hash of Bellare and Micciancio, with
// 1,024 lanes of 16 bits. Each row is expanded with SHAKE128 and added to the lanes. A changed row is
// subtracted and added again, so a digest costs about 15 µs for each change, whatever the table's size.
//
// A Merkle tree would need a second index of all rows, because the shape of the B-tree depends on the order
// of writes. Nobody needs a proof for a single row of these tables.

const lanes = 1024

// lattice is the sum of a table's expanded rows.
type lattice [lanes]uint16

// add adds a row to the sum, or subtracts it if sign is -1.
func (l *lattice) add(row []byte, sign int) {
	var wide [2 * lanes]byte
	xof := sha3.NewSHAKE128()
	_, _ = xof.Write([]byte("coffer/row/1"))
	_, _ = xof.Write(row)
	_, _ = xof.Read(wide[:])
	for i := range l {
		l[i] += uint16(sign) * binary.LittleEndian.Uint16(wide[2*i:])
	}
}

func (l *lattice) hash(rows int) [32]byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, 8+2*lanes), uint64(rows))
	for _, lane := range l {
		b = binary.LittleEndian.AppendUint16(b, lane)
	}
	return sha256.Sum256(b)
}

// change is an element of the list of keys that were written since the last digest, newest first. The
// list ends with an element that holds that digest. Elements never change, so copies of a table share them.
type change[K cmp.Ordered] struct {
	key    K
	before *change[K]
	last   *digested[K]
}

// digested is a table as it was at its last digest.
type digested[K cmp.Ordered] struct {
	rows *btree.Map[K, any]
	sum  lattice
	hash [32]byte
}

// touch records a write. A table that has never had a digest records nothing.
func (t *tree[K]) touch(k K) {
	if t.changes != nil {
		t.changes = &change[K]{key: k, before: t.changes}
	}
}

// Digest returns a hash that depends only on the table's rows. The first call reads all of them, and
// later calls only those that were written since. It must not be called on a table that others are reading.
func (t *tree[K]) Digest() [32]byte {
	if t.changes != nil && t.changes.last != nil {
		return t.changes.last.hash
	}
	next := &digested[K]{rows: t.m}
	if t.changes == nil {
		t.scan(func(k K, p any) bool {
			next.sum.add(encodeRow(k, p), 1)
			return true
		})
	} else {
		next.sum = t.changedSum()
	}
	next.hash = next.sum.hash(t.Len())
	t.changes, t.shared = &change[K]{last: next}, true
	return next.hash
}

// changedSum returns the sum of the last digest, corrected for the rows that were written since.
func (t *tree[K]) changedSum() lattice {
	end := t.changes
	for end.last == nil {
		end = end.before
	}
	sum, old, done := end.last.sum, tree[K]{m: end.last.rows}, map[K]bool{}
	for c := t.changes; c != end; c = c.before {
		if done[c.key] {
			continue
		}
		done[c.key] = true
		if was := old.find(c.key); was != nil {
			sum.add(encodeRow(c.key, was), -1)
		}
		if now := t.find(c.key); now != nil {
			sum.add(encodeRow(c.key, now), 1)
		}
	}
	return sum
}
