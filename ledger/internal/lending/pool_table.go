package lending

import (
	"fmt"
	"iter"
	"slices"

	"github.com/coffer-network/coffer/ledger/internal/storage"
	"github.com/fxamacker/cbor/v2"
)

// Pools is the table of all pools, with the methods of table. There are few of
// them and nearly every command writes one, often more than once: they lie in one
// list, and a pool that a command has written already is written in place.
//
// Why not a tree like the others: each write copied its head, a node and 656
// bytes of pool, and an operation writes two or three times.
type Pools struct {
	list []poolRow // ascending by id
	own  bool      // nobody else sees the array of list
	bps  uint64    // at which rows were rated
}

type poolRow struct {
	id    string
	pool  *Pool
	mine  bool // nobody else sees pool; means nothing unless the list is own
	rated bool // refreshRates left it, and nobody has written to it since
}

func (t *Pools) find(id string) (int, bool) {
	for i := range t.list {
		if t.list[i].id >= id {
			return i, t.list[i].id == id
		}
	}
	return len(t.list), false
}

// Row is the pool, only to be read until the next put, or nil.
func (t *Pools) Row(id string) *Pool {
	if i, found := t.find(id); found {
		return t.list[i].pool
	}
	return nil
}

func (t *Pools) Get(id string) (p Pool, ok bool) {
	if r := t.Row(id); r != nil {
		return *r, true
	}
	return p, false
}

// At returns the pool, or one without any field.
func (t *Pools) At(id string) Pool { p, _ := t.Get(id); return p }

func (t *Pools) Has(id string) bool { return t.Row(id) != nil }
func (t *Pools) Len() int           { return len(t.list) }

func (t *Pools) Put(id string, p Pool) {
	t.part()
	i, found := t.find(id)
	if !found {
		t.list = slices.Insert(t.list, i, poolRow{id: id})
	}
	r := &t.list[i]
	if !r.mine {
		r.pool, r.mine = new(Pool), true
	}
	*r.pool, r.rated = p, false
}

// part gives the table a list of its own, with pools that others see.
func (t *Pools) part() {
	if t.own {
		return
	}
	t.list, t.own = slices.Clone(t.list), true
	for i := range t.list {
		t.list[i].mine = false
	}
}

// Share is table.share.
func (t *Pools) Share() { t.own = false }

// Rows walks in ascending order of ids. The pools are only to be read.
func (t *Pools) Rows() iter.Seq2[string, *Pool] {
	return func(yield func(string, *Pool) bool) {
		for _, r := range t.list {
			if !yield(r.id, r.pool) {
				return
			}
		}
	}
}

// All walks in ascending order of ids.
func (t *Pools) All() iter.Seq2[string, Pool] {
	return func(yield func(string, Pool) bool) {
		for _, r := range t.list {
			if !yield(r.id, *r.pool) {
				return
			}
		}
	}
}

// Keys returns all ids, ascending.
func (t *Pools) Keys() []string {
	ids := make([]string, len(t.list))
	for i, r := range t.list {
		ids[i] = r.id
	}
	return ids
}

// MarshalCBOR writes what a table does.
func (t Pools) MarshalCBOR() ([]byte, error) {
	list := make([]storage.Row[string, *Pool], 0, len(t.list))
	for _, r := range t.list {
		list = append(list, storage.Row[string, *Pool]{K: r.id, V: r.pool})
	}
	return storage.EncMode.Marshal(list)
}

// UnmarshalCBOR reads what MarshalCBOR wrote, and refuses pools out of order or
// doubled.
func (t *Pools) UnmarshalCBOR(b []byte) error {
	n, b, err := storage.ArrayOf(b)
	if err != nil {
		return err
	}
	*t = Pools{own: true}
	for range n {
		var r storage.Row[string, *Pool]
		if b, err = storage.DecMode.UnmarshalFirst(b, &r); err != nil {
			return err
		}
		if last := len(t.list) - 1; r.V == nil || last >= 0 && t.list[last].id >= r.K {
			return fmt.Errorf("pool %q: %w", r.K, storage.ErrNotCanonical)
		}
		t.list = append(t.list, poolRow{id: r.K, pool: r.V})
	}
	if len(b) > 0 {
		return storage.ErrNotCanonical
	}
	return nil
}

var (
	_ cbor.Marshaler   = Pools{}
	_ cbor.Unmarshaler = (*Pools)(nil)
)
