package ledger_test

import (
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/internal/custody"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
	"github.com/coffer-network/coffer/ledger/internal/storage"
)

// Rows that are not in their one form, doubled, missing, or in another order than
// they were registered in, are no table.
func TestHostileWatches(t *testing.T) {
	c, _, _ := Lent(t)
	var rows []storage.PackedRow
	for r := range CustodyOf(c.State).Watched.PackedRows() {
		rows = append(rows, r)
	}
	bare := CustodyOf(c.State).Watched.Bare()
	if err := bare.Fill(func(w *custody.Watches) error { return w.Load(rows) }); err != nil {
		t.Fatal(err)
	}
	last := rows[len(rows)-1]
	with := func(r ...storage.PackedRow) []storage.PackedRow {
		return append(slices.Clone(rows[:len(rows)-1]), r...)
	}
	plain := append([]byte{custody.OtherWatch}, Marshal(Must(custody.UnpackWatch(custody.WatchName(string(last.Key)), string(last.Packed))))...)
	for name, list := range map[string][]storage.PackedRow{
		"none":                 nil,
		"one missing":          rows[:len(rows)-1],
		"one twice":            append(slices.Clone(rows), last),
		"two swapped":          append([]storage.PackedRow{rows[1], rows[0]}, rows[2:]...),
		"a name in full":       with(storage.PackedRow{Key: []byte("\x00" + custody.WatchName(string(last.Key))), Packed: last.Packed}),
		"a row in full":        with(storage.PackedRow{Key: last.Key, Packed: plain}),
		"a byte more":          with(storage.PackedRow{Key: last.Key, Packed: append(slices.Clone(last.Packed), 0)}),
		"a byte less":          with(storage.PackedRow{Key: last.Key, Packed: last.Packed[:len(last.Packed)-1]}),
		"no byte":              with(storage.PackedRow{Key: last.Key}),
		"no key":               with(storage.PackedRow{Packed: last.Packed}),
		"a key of one byte":    with(storage.PackedRow{Key: last.Key[:1], Packed: last.Packed}),
		"a key of 20 bytes":    with(storage.PackedRow{Key: last.Key[:20], Packed: last.Packed}),
		"a kind of none":       with(storage.PackedRow{Key: append([]byte{9}, last.Key[1:]...), Packed: last.Packed}),
		"no chain":             with(storage.PackedRow{Key: []byte("\x00abc"), Packed: last.Packed}),
		"another's public key": with(storage.PackedRow{Key: last.Key, Packed: append(slices.Clone(last.Packed[:20]), append([]byte{last.Packed[20] ^ 1}, last.Packed[21:]...)...)}),
		"another address":      with(storage.PackedRow{Key: append(slices.Clone(last.Key[:20]), last.Key[20]^1), Packed: last.Packed}),
	} {
		w := bare.Bare()
		if err := w.Fill(func(w *custody.Watches) error { return w.Load(list) }); err == nil {
			t.Errorf("%s: read", name)
		}
	}
	s := *c.State.View()
	s.Accounts, s.Watched = Accounts{}, WrapWatches(bare.Bare())
	if _, err := DecodeState(Marshal(&s)); err == nil {
		t.Error("a state without its addresses is read")
	}
}
