package archive

import (
	"cmp"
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
	depositsByName    = 'd'
	depositsByAccount = 'D'
	payoutsByID       = 'p'
	payoutsByAccount  = 'P'
	batchesByID       = 'b'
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

// index holds the rows of all files, sorted within each shard. A record has at most two rows.
type index [1 << shardBits][]row

// firstRow returns the position of the first row whose value is at least the given one.
func firstRow(rows []row, value uint64) int {
	return sort.Search(len(rows), func(i int) bool { return rows[i].value() >= value })
}

// add adds a row. Unless sorted is set, sort must be called before the next lookup.
func (x *index) add(k key, place uint32, sorted bool) {
	rows := x[k.shard]
	if n := len(rows); n == cap(rows) { // The growth of append would waste up to half of the memory.
		rows = append(make([]row, 0, n+n/8+2), rows...)
	}
	at := len(rows)
	if sorted {
		at = firstRow(rows, k.value)
	}
	x[k.shard] = slices.Insert(rows, at, row{uint32(k.value >> 32), uint32(k.value), place})
}

func (x *index) sort() {
	for _, rows := range x {
		slices.SortFunc(rows, func(a, b row) int { return cmp.Compare(a.value(), b.value()) })
	}
}

// remove deletes the rows of count places.
func (x *index) remove(first, count uint32) {
	for i, rows := range x {
		x[i] = slices.DeleteFunc(rows, func(r row) bool { return r.place >= first && r.place < first+count })
	}
}

// nearest returns the rows of the first order that a group has on the way from one order to another.
// The way may lead up or down.
func (x *index) nearest(group key, from, to uint64) []row {
	rows := x[group.shard]
	rows = rows[firstRow(rows, group.at(min(from, to)).value):]
	last := group.at(max(from, to)).value
	rows = rows[:sort.Search(len(rows), func(i int) bool { return rows[i].value() > last })]
	if len(rows) == 0 {
		return nil
	}
	if from > to {
		return rows[firstRow(rows, rows[len(rows)-1].value()):]
	}
	return rows[:sort.Search(len(rows), func(i int) bool { return rows[i].value() > rows[0].value() })]
}
