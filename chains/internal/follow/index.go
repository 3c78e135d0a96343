package follow

import (
	"encoding/binary"
	"hash/maphash"
	"maps"
	"slices"
	"sync"
)

// maxParties bounds an Index to 64 MiB. It holds two windows of full Bitcoin blocks, at about 18,000
// parties each, in two thirds of that.
const maxParties = 8 << 20

// Party identifies something that a block pays or spends from: an address, or an output (see Spent).
type Party [20]byte

// Spent is the party of an output that a block spends.
func Spent(txid [32]byte, output uint32) Party {
	p := Party(txid[:])
	binary.BigEndian.PutUint32(p[16:], output)
	return p
}

// Index remembers the parties of recent blocks, so that a rescan for new addresses downloads only the
// blocks that concern them. It is safe for concurrent use.
//
// It holds facts about blocks and nothing about a cursor or a ledger, so a discarded step or a rewind
// cannot make it wrong. A block that it lacks, after a restart for example, is downloaded.
type Index struct {
	party func(address string) Party
	seed  maphash.Seed // random, so that nobody can construct a party that matches another

	mu     sync.Mutex
	blocks map[uint64]indexed // by height
}

type indexed struct {
	hash, parent string
	parties      []uint64 // hashed
}

// NewIndex returns an empty index. The function party converts a watched address to the form that it
// has in Found.Parties.
func NewIndex(party func(address string) Party) *Index {
	return &Index{party: party, seed: maphash.MakeSeed(), blocks: map[uint64]indexed{}}
}

func (x *Index) key(p Party) uint64 { return maphash.Bytes(x.seed, p[:]) }

func (x *Index) add(f Found) {
	keys := make([]uint64, len(f.Parties))
	for i, p := range f.Parties {
		keys[i] = x.key(p)
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	// A header does not prove that an endpoint has shown all parties, so none is ever taken back.
	if known := x.blocks[f.Height]; known.hash == f.Hash {
		keys = append(keys, known.parties...)
	}
	slices.Sort(keys)
	x.blocks[f.Height] = indexed{f.Hash, f.Parent, slices.Clone(slices.Compact(keys))}
}

func (x *Index) at(height uint64) (indexed, bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	b, ok := x.blocks[height]
	return b, ok
}

// trim drops the blocks below a height, and then the oldest ones until at most limit parties remain.
func (x *Index) trim(lowest uint64, limit int) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, height := range slices.Backward(slices.Sorted(maps.Keys(x.blocks))) {
		if limit -= len(x.blocks[height].parties); limit < 0 || height < lowest {
			delete(x.blocks, height)
		}
	}
}
