package follow

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/gob"
	"errors"
	"maps"
	"slices"
	"sync"
)

// maxParties bounds an Index to 64 MiB. It holds two windows of full Bitcoin blocks, at about 18,000
// parties each, in two thirds of that.
const maxParties = 8 << 20

// unknownParty is the key that marks an Opaque block. It sorts first.
const unknownParty = 0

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
// It holds facts about blocks and nothing about a cursor or a ledger, so neither a discarded step, a rewind
// nor an outdated saved copy can make it wrong. A block that it lacks is downloaded.
type Index struct {
	contents string
	party    func(address string) Party

	mu     sync.Mutex
	blocks map[uint64]indexed // by height
}

type indexed struct {
	Hash, Parent string
	Parties      []uint64 // their keys, sorted
}

// NewIndex returns an empty index. The function party converts a watched address to the form that it
// has in Found.Parties. contents must change whenever the source would report other parties for the same block.
func NewIndex(contents string, party func(address string) Party) *Index {
	return &Index{contents: contents, party: party, blocks: map[uint64]indexed{}}
}

// AddSource ties the saved index to an endpoint that could omit parties unnoticed, so that the omissions do not
// outlast its replacement. It must be called before the index is used.
func (x *Index) AddSource(endpoint string) { x.contents += "\n" + endpoint }

// key shortens a party. Two parties with the same key only cause a needless download.
func (p Party) key() uint64 {
	sum := sha256.Sum256(p[:])
	return binary.BigEndian.Uint64(sum[:])
}

func (x *Index) add(f Found) {
	keys := make([]uint64, len(f.Parties))
	for i, p := range f.Parties {
		keys[i] = p.key()
	}
	if f.Opaque {
		keys = append(keys, unknownParty)
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	// A header does not prove that an endpoint has shown all parties, so none is ever taken back.
	if known := x.blocks[f.Height]; known.Hash == f.Hash {
		keys = append(keys, known.Parties...)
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
		if limit -= len(x.blocks[height].Parties); limit < 0 || height < lowest {
			delete(x.blocks, height)
		}
	}
}

// MarshalBinary encodes the index, after a checksum. A party that was lost unnoticed could hide a deposit.
func (x *Index) MarshalBinary() ([]byte, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	out := bytes.NewBuffer(make([]byte, sha256.Size))
	if err := gob.NewEncoder(out).Encode(x.blocks); err != nil {
		return nil, err
	}
	copy(out.Bytes(), x.checksum(out.Bytes()[sha256.Size:]))
	return out.Bytes(), nil
}

// UnmarshalBinary replaces the blocks with those that MarshalBinary encoded. After an error, they are unchanged.
func (x *Index) UnmarshalBinary(data []byte) error {
	if len(data) < sha256.Size || !bytes.Equal(data[:sha256.Size], x.checksum(data[sha256.Size:])) {
		return errors.New("the index is damaged, or was saved for other assets or endpoints, or by another release")
	}
	blocks := map[uint64]indexed{}
	if err := gob.NewDecoder(bytes.NewReader(data[sha256.Size:])).Decode(&blocks); err != nil {
		return err
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.blocks = blocks
	return nil
}

// indexFormat must change with the encoding, with Party.key and with an adapter's form of parties.
const indexFormat = "coffer/block-index/1"

func (x *Index) checksum(encoded []byte) []byte {
	h := sha256.New()
	h.Write([]byte(indexFormat + "\n" + x.contents + "\n"))
	h.Write(encoded)
	return h.Sum(nil)
}
