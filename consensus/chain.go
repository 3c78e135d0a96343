package consensus

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"sync"

	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/ledger"
)

// chain is the file of headers, one record of fixed size per height, never shortened
// below what is applied. The oldest go once no kept snapshot needs them (cutoff.go).
//
// A restart begins below the file's end: records above the restored height are
// not believed but compared, one by one, as the log is replayed over them.
type chain struct {
	genesis ledger.Hash
	path    string
	undone  func(from uint64) // Config.Undone

	mu      sync.RWMutex
	f       *os.File
	base    uint64 // height before the file's first record, which says it
	low     uint64 // up to here no header is known; 0: all are
	lowHead ledger.Hash
	height  uint64 // applied
	head    ledger.Hash
	stored  uint64 // height of the file's last record
	roots   []uint64
}

// recordSize: height, and the four hashes of a ledger.Header.
const recordSize = 8 + 4*32

// chainPage is how many records are read at once.
const chainPage = 512

var (
	errBrokenLink = errors.New("the headers do not form a hash chain")

	// ErrNotKept: a height below the headers that this node keeps.
	ErrNotKept = errors.New("no longer kept")
)

func openChain(path string, genesis ledger.Hash) (*chain, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, fmt.Errorf("open heads: %w", err)
	}
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open heads: %w", err)
	}
	c := &chain{genesis: genesis, path: path, f: f, head: genesis, lowHead: genesis}
	if err := c.measure(); err != nil {
		f.Close()
		return nil, fmt.Errorf("open heads: %w", err)
	}
	return c, nil
}

// measure reads which heights the file holds.
func (c *chain) measure() error {
	if err := os.Remove(c.path + ".tmp"); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	info, err := c.f.Stat()
	if err != nil || info.Size() < recordSize {
		return err
	}
	var b [recordSize]byte
	if _, err := c.f.ReadAt(b[:], 0); err != nil {
		return err
	}
	if first := decodeHeader(b[:]).Height; first > 0 { // 0: torn off before it was whole
		c.base = first - 1
		c.stored = c.base + uint64(info.Size())/recordSize
	}
	return nil
}

// begin has the chain go on from height, whose headers below are not known.
func (c *chain) begin(height uint64, head ledger.Hash) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.height, c.head, c.low, c.lowHead, c.roots = height, head, height, head, nil
}

// at is where the record of height lies.
func (c *chain) at(height uint64) int64 { return int64(height-c.base-1) * recordSize }

func (c *chain) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.f.Close()
}

func encodeHeader(b []byte, h ledger.Header) []byte {
	b = binary.BigEndian.AppendUint64(b, h.Height)
	b = append(b, h.Prev[:]...)
	b = append(b, h.Command[:]...)
	b = append(b, h.Result[:]...)
	return append(b, h.Root[:]...)
}

func decodeHeader(b []byte) ledger.Header {
	h := ledger.Header{Height: binary.BigEndian.Uint64(b)}
	b = b[8:]
	for _, p := range []*ledger.Hash{&h.Prev, &h.Command, &h.Result, &h.Root} {
		b = b[copy(p[:], b):]
	}
	return h
}

// append adds the headers that follow the applied ones.
func (c *chain) append(hs []ledger.Header) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	height, head := c.height, c.head
	var roots []uint64
	b := make([]byte, 0, len(hs)*recordSize)
	for _, h := range hs {
		if h.Height != height+1 || h.Prev != head {
			return fmt.Errorf("append header %d to height %d: %w", h.Height, height, errBrokenLink)
		}
		height, head = h.Height, h.Head()
		if h.Root != (ledger.Hash{}) {
			roots = append(roots, h.Height)
		}
		b = encodeHeader(b, h)
	}
	if err := c.write(b); err != nil {
		return fmt.Errorf("append header %d: %w", c.height+1, err)
	}
	c.height, c.head, c.roots = height, head, append(c.roots, roots...)
	c.stored = max(c.stored, height)
	return nil
}

// write puts b where the next record goes, comparing what stands there.
func (c *chain) write(b []byte) error {
	if c.height < c.base || c.height > c.stored { // the file has nothing that these follow
		if err := c.f.Truncate(0); err != nil {
			return err
		}
		c.base, c.stored = c.height, c.height
	}
	off := c.at(c.height + 1)
	if n := min(int64(len(b)), int64(c.stored-c.height)*recordSize); n > 0 {
		old := make([]byte, n)
		if _, err := c.f.ReadAt(old, off); err != nil {
			return err
		}
		if bytes.Equal(old, b[:n]) {
			b, off = b[n:], off+n
		} else if err := c.setAside(); err != nil {
			return err
		}
	}
	if len(b) == 0 {
		return nil
	}
	_, err := c.f.WriteAt(b, off)
	return err
}

// setAside keeps the records above the applied height in a file of their own and
// takes them out of the chain. After a crash they may be what was never synced;
// after a rewritten log they are the evidence of it (spec: consensus R3), and where
// another program judged the commands, of what it made of them.
func (c *chain) setAside() error {
	if c.undone != nil { // first, so that a crash in between has it told again
		c.undone(c.height + 1)
	}
	from := c.at(c.height + 1)
	other, err := os.Create(fmt.Sprintf("%s.other-%d", c.path, c.height+1))
	if err != nil {
		return err
	}
	defer other.Close()
	if _, err := io.Copy(other, io.NewSectionReader(c.f, from, int64(c.stored-c.height)*recordSize)); err != nil {
		return err
	}
	if err := other.Sync(); err != nil {
		return err
	}
	c.stored = c.height
	return c.f.Truncate(from)
}

func (c *chain) sync() error {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.f.Sync()
}

func (c *chain) header(height uint64) (ledger.Header, error) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.read(height)
}

func (c *chain) read(height uint64) (ledger.Header, error) {
	switch {
	case height == 0 || height > c.height:
		return ledger.Header{}, fmt.Errorf("header %d is outside the applied range 1 to %d", height, c.height)
	case height <= c.low:
		return ledger.Header{}, fmt.Errorf("header %d: %w, the first is %d", height, ErrNotKept, c.low+1)
	}
	var b [recordSize]byte
	if _, err := c.f.ReadAt(b[:], c.at(height)); err != nil {
		return ledger.Header{}, fmt.Errorf("header %d: %w", height, err)
	}
	return decodeHeader(b[:]), nil
}

func (c *chain) headAt(height uint64) (ledger.Hash, error) {
	if height == 0 {
		return c.genesis, nil
	}
	c.mu.RLock()
	defer c.mu.RUnlock()
	if height == c.low {
		return c.lowHead, nil
	}
	h, err := c.read(height)
	return h.Head(), err
}

// newest is the last record of the file, which an earlier life may have written.
func (c *chain) newest() (uint64, ledger.Hash, error) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if c.stored == c.base {
		return 0, c.genesis, nil
	}
	var b [recordSize]byte
	if _, err := c.f.ReadAt(b[:], c.at(c.stored)); err != nil {
		return 0, ledger.Hash{}, fmt.Errorf("header %d: %w", c.stored, err)
	}
	h := decodeHeader(b[:])
	return h.Height, h.Head(), nil
}

// rootAt returns the last root folded at or below height.
func (c *chain) rootAt(height uint64) (uint64, ledger.Hash, error) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	i := sort.Search(len(c.roots), func(i int) bool { return c.roots[i] > height })
	switch {
	case i > 0:
		h, err := c.read(c.roots[i-1])
		return c.roots[i-1], h.Root, err
	case c.low > 0:
		return 0, ledger.Hash{}, fmt.Errorf("root at %d: %w", height, ErrNotKept)
	}
	return 0, ledger.Hash{}, nil
}

// rooted is the lowest height whose last root is known here, as an approval names it.
func (c *chain) rooted() uint64 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	switch {
	case c.low == 0:
		return 1
	case len(c.roots) == 0:
		return math.MaxUint64
	}
	return c.roots[0]
}

// kept is up to where headers are not known.
func (c *chain) kept() uint64 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.low
}

// descend recomputes every link from the given head at height from up to height
// to, and returns the head there. Whatever is kept descends from genesis, by links or by
// the certificate that stands in for them.
func (c *chain) descend(from uint64, head ledger.Hash, to uint64) (ledger.Hash, error) {
	if at, err := c.headAt(from); err != nil {
		return ledger.Hash{}, err
	} else if at != head {
		return ledger.Hash{}, fmt.Errorf("head %d is %s, not %s: %w", from, at, head, errBrokenLink)
	}
	c.mu.RLock()
	defer c.mu.RUnlock()
	if from == 0 {
		from, head = c.low, c.lowHead
	}
	if to < from {
		return ledger.Hash{}, fmt.Errorf("head %d cannot descend from %d: %w", to, from, errBrokenLink)
	}
	if to > c.height {
		return ledger.Hash{}, fmt.Errorf("head %d is outside the applied range 1 to %d", to, c.height)
	}
	return walk(io.NewSectionReader(c.f, c.at(from+1), int64((to-from)*recordSize)), from, head, to, nil)
}

// open returns the records from+1 … to, as they are now: a file that is trimmed stays
// whole for who reads it.
func (c *chain) open(from, to uint64) (io.Reader, io.Closer, error) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if from < c.base {
		return nil, nil, fmt.Errorf("headers from %d: %w", from+1, ErrNotKept)
	}
	f, err := os.Open(c.path)
	if err != nil {
		return nil, nil, err
	}
	return io.NewSectionReader(f, c.at(from+1), int64((to-from)*recordSize)), f, nil
}

// trim frees the records up to height, which is applied, once they are so many that
// copying the others is worth it.
func (c *chain) trim(height, worth uint64) error {
	c.mu.RLock()
	old, base, applied, from, low := c.f, c.base, c.height, c.at(height+1), c.low
	c.mu.RUnlock()
	if height < base+worth {
		return nil
	}
	var head ledger.Hash
	if height > low { // else a restart knows of fewer than the file has
		var err error
		if head, err = c.headAt(height); err != nil {
			return err
		}
	}
	f, err := os.Create(c.path + ".tmp")
	if err != nil {
		return err
	}
	// What is applied no longer changes, so nobody waits for this.
	if _, err := io.Copy(f, io.NewSectionReader(old, from, int64((applied-height)*recordSize))); err != nil {
		return errors.Join(err, f.Close())
	}
	if err := f.Sync(); err != nil {
		return errors.Join(err, f.Close())
	}
	replace := func() error {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.base != base { // another chain began meanwhile
			return f.Close()
		}
		_, err := io.Copy(f, io.NewSectionReader(old, c.at(applied+1), int64((c.stored-applied)*recordSize)))
		if err == nil {
			err = os.Rename(f.Name(), c.path)
		}
		if err != nil {
			return errors.Join(err, f.Close())
		}
		c.f, c.base = f, height
		if height > c.low {
			c.low, c.lowHead = height, head
		}
		c.roots = slices.DeleteFunc(c.roots, func(h uint64) bool { return h <= height })
		return old.Close()
	}
	if err := replace(); err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(c.path))
}

// walk reads the records from+1 … to, checks that each follows the one before,
// and returns the last one's head. each, if given, sees them page by page.
func walk(r io.Reader, from uint64, head ledger.Hash, to uint64, each func([]ledger.Header) error) (ledger.Hash, error) {
	page := make([]byte, min(to-from, chainPage)*recordSize)
	for from < to {
		n := min(to-from, chainPage)
		if _, err := io.ReadFull(r, page[:n*recordSize]); err != nil {
			return ledger.Hash{}, fmt.Errorf("read header %d: %w", from+1, err)
		}
		hs := make([]ledger.Header, n)
		for i := range hs {
			hs[i] = decodeHeader(page[i*recordSize:])
			if from++; hs[i].Height != from || hs[i].Prev != head {
				return ledger.Hash{}, fmt.Errorf("header %d: %w", from, errBrokenLink)
			}
			head = hs[i].Head()
		}
		if each != nil {
			if err := each(hs); err != nil {
				return ledger.Hash{}, err
			}
		}
	}
	return head, nil
}
