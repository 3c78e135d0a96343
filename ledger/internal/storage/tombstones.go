package storage

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"iter"
)

// Tombstones is a set of names that only grows. It keeps the SHA-256 of each name, with its number in the
// order of insertion. A running hash in that order represents the whole set in the state root.
type Tombstones struct {
	rows   Rows // by hash: its number, in 4 bytes
	n      uint64
	head   [32]byte
	shared bool // a copy may share the pages, as in Table
}

// TombstoneBytes is the size of a tombstone in a snapshot.
const TombstoneBytes = sha256.Size + 4

var errTombstones = errors.New("the tombstones do not match their recorded number and hash")

// Share prepares the set to be copied, like Table.Share.
func (t *Tombstones) Share() { t.shared = true }

// Len returns the number of names.
func (t *Tombstones) Len() uint64 { return t.n }

// IsZero reports whether the set is empty, so that a field with omitzero is left out.
func (t Tombstones) IsZero() bool { return t.n == 0 }

// Has reports whether a name was added.
func (t *Tombstones) Has(name string) bool {
	if t.n == 0 {
		return false
	}
	hash := sha256.Sum256([]byte(name))
	_, ok := t.rows.Get(string(hash[:]))
	return ok
}

// Add adds a name, unless the set has it.
func (t *Tombstones) Add(name string) {
	if t.Has(name) {
		return
	}
	if t.shared || t.n == 0 {
		t.rows, t.shared = t.rows.Copy(), false
	}
	hash := sha256.Sum256([]byte(name))
	t.rows.Set(string(hash[:]), binary.BigEndian.AppendUint32(nil, uint32(t.n)))
	t.n, t.head = t.n+1, chained(t.head, string(hash[:]))
}

func chained(head [32]byte, hash string) [32]byte {
	var both [2 * sha256.Size]byte
	copy(both[copy(both[:], head[:]):], hash)
	return sha256.Sum256(both[:])
}

// Bare returns t without its rows. That form represents them in the state root, and precedes them in a snapshot.
func (t *Tombstones) Bare() Tombstones { return Tombstones{n: t.n, head: t.head} }

// Encoded iterates over the tombstones in ascending order of their hashes. It reuses the slice that it yields.
func (t *Tombstones) Encoded() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		var b []byte
		for hash, number := range t.rows.From("") {
			if b = append(append(b[:0], hash...), number...); !yield(b) {
				return
			}
		}
	}
}

// Fill loads the rows of a bare set, and verifies them against its hash. read must pass all that Encoded
// yielded to add, which takes the first tombstone of b and returns the rest.
func (t *Tombstones) Fill(read func(add func(b []byte) ([]byte, error)) error) error {
	if t.rows.Count > 0 {
		return ErrNotCanonical
	}
	loader, last := NewLoader(), ""
	err := read(func(b []byte) ([]byte, error) {
		if len(b) < TombstoneBytes || string(b[:sha256.Size]) <= last {
			return nil, ErrNotCanonical
		}
		last = string(b[:sha256.Size])
		loader.Add(last, string(b[sha256.Size:TombstoneBytes]))
		return b[TombstoneBytes:], nil
	})
	if err != nil {
		return err
	}
	rows := loader.Done()
	if uint64(rows.Count) != t.n {
		return errTombstones
	}
	ordered := make([]string, t.n)
	for hash, number := range rows.From("") {
		i := uint64(binary.BigEndian.Uint32([]byte(number)))
		if i >= t.n || ordered[i] != "" {
			return errTombstones
		}
		ordered[i] = hash
	}
	var head [32]byte
	for _, hash := range ordered {
		head = chained(head, hash)
	}
	if head != t.head {
		return errTombstones
	}
	t.rows = rows
	return nil
}

// tombstonesCBOR is the encoding of Tombstones. A bare set has no Rows.
type tombstonesCBOR struct {
	_    struct{} `cbor:",toarray"`
	N    uint64
	Head [32]byte
	Rows []byte
}

// MarshalCBOR writes the number, the hash and the rows.
func (t Tombstones) MarshalCBOR() ([]byte, error) {
	c := tombstonesCBOR{N: t.n, Head: t.head}
	for b := range t.Encoded() {
		c.Rows = append(c.Rows, b...)
	}
	return EncMode.Marshal(c)
}

// UnmarshalCBOR reads what MarshalCBOR wrote.
func (t *Tombstones) UnmarshalCBOR(b []byte) error {
	var c tombstonesCBOR
	if err := DecMode.Unmarshal(b, &c); err != nil {
		return err
	}
	if *t = (Tombstones{n: c.N, head: c.Head}); len(c.Rows) == 0 {
		return nil
	}
	return t.Fill(func(add func([]byte) ([]byte, error)) (err error) {
		for rest := c.Rows; len(rest) > 0 && err == nil; {
			rest, err = add(rest)
		}
		return err
	})
}
