package storage

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// A digest depends on the rows alone: not on the writes, the earlier digests or the copies that led to them.
func TestDigestDependsOnlyOnTheRows(t *testing.T) {
	type copyOf struct {
		table Table[int, int]
		rows  map[int]int
	}
	rapid.Check(t, func(t *rapid.T) {
		copies, seen := []*copyOf{{rows: map[int]int{}}}, map[[32]byte]string{}
		for range 60 {
			c := copies[rapid.IntRange(0, len(copies)-1).Draw(t, "copy")]
			switch k := rapid.IntRange(0, 40).Draw(t, "key"); rapid.IntRange(0, 5).Draw(t, "operation") {
			case 0:
				c.table.Share()
				copies = append(copies, &copyOf{c.table, maps.Clone(c.rows)})
			case 1:
				c.table.Delete(k)
				delete(c.rows, k)
			case 2:
				var fresh Table[int, int]
				for k, v := range c.rows {
					fresh.Put(k, v)
				}
				digest, rows := c.table.Digest(), fmt.Sprint(c.rows)
				if other, known := seen[digest]; digest != fresh.Digest() || known && other != rows {
					t.Fatalf("the digest of %s is wrong, or also that of %s", rows, other)
				}
				seen[digest] = rows
			default:
				c.rows[k] = rapid.IntRange(0, 2).Draw(t, "value")
				c.table.Put(k, c.rows[k])
			}
		}
	})
}

func TestAppendRefusesRowsOutOfOrder(t *testing.T) {
	value := 7
	for _, key := range []int{1, 2} {
		var table Table[int, int]
		if _, err := table.Append(encodeRow(2, &value)); err != nil {
			t.Fatal(err)
		}
		if _, err := table.Append(encodeRow(key, &value)); err == nil {
			t.Errorf("key %d follows key 2", key)
		}
	}
}

func TestTombstonesAreVerified(t *testing.T) {
	var all Tombstones
	for _, name := range []string{"a", "b", "a", "c"} {
		all.Add(name)
	}
	all.Share()
	more := all
	if more.Add("d"); all.Has("d") || !more.Has("d") || !more.Has("a") || all.Len() != 3 {
		t.Fatal("a copy changed its original, or a name was added twice")
	}
	var rows []byte
	for row := range all.Encoded() {
		rows = append(rows, row...)
	}
	load := func(rows []byte) (loaded Tombstones, err error) {
		err = Unmarshal(Marshal(tombstonesCBOR{N: all.n, Head: all.head, Rows: rows}), &loaded)
		return loaded, err
	}
	if loaded, err := load(rows); err != nil || !loaded.Has("b") {
		t.Fatalf("the set does not load: %v", err)
	}
	forged := [][]byte{rows[TombstoneBytes:], rows[:len(rows)-1], slices.Concat(rows[TombstoneBytes:], rows[:TombstoneBytes])}
	for i := range rows {
		forged = append(forged, slices.Clone(rows))
		forged[len(forged)-1][i] ^= 1
	}
	for i, rows := range forged {
		if _, err := load(rows); err == nil {
			t.Errorf("forgery %d loads", i)
		}
	}
}
