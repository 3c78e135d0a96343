package archive

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/ledger"
)

// A key has 32 bits of the hash of a group, such as the payouts of one account, and 42 bits that order
// the group. Those hold times in milliseconds until the year 2109. Groups can collide, so readers check
// each record that they find.
const (
	shardBits = 10 // The first bits of the hash select a shard, so a row does not store them.
	orderBits = 42
	maxOrder  = 1<<orderBits - 1
)

type key struct {
	shard uint16
	value uint64
}

// Kinds of groups. They are hashed into the keys on disk.
const (
	depositsByName       = 'd'
	depositsByAccount    = 'D'
	payoutsByID          = 'p'
	payoutsByAccount     = 'P'
	returnsByAccount     = 'R'
	batchesByID          = 'b'
	batchesByTransaction = 'B'
)

func hashOf(text string) uint64 {
	sum := sha256.Sum256([]byte(text))
	return binary.BigEndian.Uint64(sum[:])
}

func groupOf(kind rune, name string) key {
	h := hashOf(string(kind) + name)
	return key{uint16(h >> (64 - shardBits)), h << shardBits &^ maxOrder}
}

func (k key) at(order uint64) key { return key{k.shard, k.value&^maxOrder | min(order, maxOrder)} }

func numberKey(kind rune, id uint64) key { return groupOf(kind, strconv.FormatUint(id, 10)) }

// depositKey groups deposits by their transaction. Deposits that are counted by the balance of an
// address ("address@height") have none, and are grouped by the address in the order of their heights.
func depositKey(id string) key {
	if address, height, ok := strings.Cut(id, "@"); ok {
		order, _ := strconv.ParseUint(height, 10, 64) // Any order serves for an ID that has no height.
		return groupOf(depositsByName, address).at(order)
	}
	return groupOf(depositsByName, ledger.DepositTransaction(id)).at(hashOf(id) & maxOrder)
}

// row leads from a key to a place, which numbers the records of all files in the order of loading.
// The key's value is split so that a row takes 12 bytes instead of 16.
type row struct{ high, low, place uint32 }

func (r row) value() uint64 { return uint64(r.high)<<32 | uint64(r.low) }

// index holds the rows of all files. A record has about two rows.
type index [1 << shardBits]shard

// shard holds sorted rows in blocks, none of which is empty. Adding a row moves only the rows of one
// block, however many an account has.
type shard [][]row

const blockRows = 256

// seek returns the position of the first row for which reached holds, or the position after the last row.
func (s shard) seek(reached func(value uint64) bool) (block, at int) {
	block = sort.Search(len(s)-1, func(i int) bool { return reached(s[i][len(s[i])-1].value()) })
	return block, sort.Search(len(s[block]), func(i int) bool { return reached(s[block][i].value()) })
}

func (x *index) add(k key, place uint32) {
	s, r := x[k.shard], row{uint32(k.value >> 32), uint32(k.value), place}
	if len(s) == 0 {
		x[k.shard] = shard{{r}}
		return
	}
	block, at := s.seek(func(v uint64) bool { return v > k.value })
	rows := s[block]
	if n := len(rows); n == cap(rows) { // The growth of append would waste up to half of the memory.
		rows = append(make([]row, 0, n+n/8+2), rows...)
	}
	if rows = slices.Insert(rows, at, r); len(rows) <= blockRows {
		s[block] = rows
		return
	}
	x[k.shard] = slices.Replace(s, block, block+1, slices.Clone(rows[:blockRows/2]), slices.Clone(rows[blockRows/2:]))
}

// remove deletes the rows of count places.
func (x *index) remove(first, count uint32) {
	for i, s := range x {
		for block, rows := range s {
			s[block] = slices.DeleteFunc(rows, func(r row) bool { return r.place >= first && r.place < first+count })
		}
		x[i] = slices.DeleteFunc(s, func(rows []row) bool { return len(rows) == 0 })
	}
}

// nearest returns the rows of the first order that a group has on the way from one order to another.
// The way may lead up or down.
func (x *index) nearest(group key, from, to uint64) (found []row) {
	s, start, end := x[group.shard], group.at(from).value, group.at(to).value
	if len(s) == 0 {
		return nil
	}
	step := 1
	block, at := s.seek(func(v uint64) bool { return v > start || v == start && start <= end })
	if start > end {
		step, at = -1, at-1
	}
	for ; ; at += step {
		if at < 0 || at == len(s[block]) {
			if block += step; block < 0 || block == len(s) {
				return found
			}
			if at = 0; step < 0 {
				at = len(s[block]) - 1
			}
		}
		r := s[block][at]
		if r.value() < min(start, end) || r.value() > max(start, end) || len(found) > 0 && r.value() != found[0].value() {
			return found
		}
		found = append(found, r)
	}
}
