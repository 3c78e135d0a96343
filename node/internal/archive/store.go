package archive

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/ledger"
)

const (
	// maxUnwrittenBytes bounds the segments that wait in memory for the disk. Beyond it, the oldest becomes a gap.
	maxUnwrittenBytes = 2 * ledger.MaxSegmentBytes
	// retryEvery is the time between two attempts to write to a disk that has failed.
	retryEvery = 30 * time.Second
)

// Store is one node's archive. It is safe for concurrent use. A nil Store holds no segment.
type Store struct {
	dir          string
	log          *slog.Logger
	failed       func()
	writeFile    func(path string, data []byte) error // Tests replace it.
	maxUnwritten int
	wake         chan struct{}

	disk sync.Mutex // serializes writes; taken before mu

	mu sync.RWMutex // never held during disk access, because applying a log entry takes it
	chain
	files     map[uint64]*file // by number, including those that are not on the chain
	byPlace   []*file
	nextPlace uint32
	index     index
	held      uint64 // the number of files that are on the chain
	gapBefore uint64 // Gap.Before of the missing segments; 0 if there are none
	newLinks  []byte // not on disk yet
	unwritten []*file
}

// Open reads the index of the archive in dir, which need not exist. Whatever cannot be read becomes a gap.
// The store serves nothing until Adopt or Add has given it a head. It calls failed after each disk error.
func Open(dir string, log *slog.Logger, failed func()) *Store {
	s := &Store{
		dir: dir, log: log, failed: failed, writeFile: atomicfile.Write, maxUnwritten: maxUnwrittenBytes,
		wake: make(chan struct{}, 1), files: map[uint64]*file{},
	}
	var err error
	if s.links, err = readLinks(dir); err != nil {
		s.report("cannot read the archive's hash chain", err)
	}
	names, _ := fs.Glob(os.DirFS(dir), "*/*.seg") // Only a malformed pattern is an error.
	for _, name := range names {
		if err := s.load(filepath.Join(dir, name)); err != nil {
			s.report("cannot read "+name+" in the archive, so it will be restored", err)
		}
	}
	return s
}

// OpenForReplay opens the archive in dir for a replay that may be discarded. The store keeps all added segments
// in memory, and changes nothing on disk until it is synced.
func OpenForReplay(dir string) *Store {
	s := Open(dir, slog.New(slog.DiscardHandler), func() {})
	s.maxUnwritten = math.MaxInt
	return s
}

func (s *Store) load(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	h, rows, err := readRows(f)
	if err != nil {
		return err
	}
	if path != pathOf(s.dir, h.number) {
		return errDamaged
	}
	s.learn(h.link)
	s.install(&file{header: h}, rows)
	return nil
}

func (s *Store) report(message string, err error) {
	s.log.Error(message, slog.Any("err", err))
	s.failed()
}

// holds reports whether the segment with a number on the chain is here. The caller holds mu.
func (s *Store) holds(number uint64) bool {
	l, ok := s.linkOf(number)
	return ok && s.files[number] != nil && s.files[number].digest == l.digest
}

// install indexes a file in place of any other with its number. The caller holds mu.
func (s *Store) install(f *file, rows []byte) {
	s.forget(s.files[f.number])
	f.first, s.nextPlace = s.nextPlace, s.nextPlace+f.records
	s.files[f.number], s.byPlace = f, append(s.byPlace, f)
	for ; len(rows) > 0; rows = rows[rowBytes:] {
		s.index.add(key{be.Uint16(rows) % (1 << shardBits), be.Uint64(rows[2:])}, f.first+uint32(be.Uint16(rows[10:])))
	}
	if s.holds(f.number) {
		s.held++
	}
	s.dateGap()
}

// dateGap sets gapBefore by the first dated segment after the newest missing one. The caller holds mu.
func (s *Store) dateGap() {
	if s.gapBefore = 0; s.held == s.head.Segments {
		return
	}
	s.gapBefore = math.MaxUint64
	for number := s.head.Segments; s.holds(number); number-- {
		if millis := s.files[number].millis; millis > ledger.ArchiveAfterMillis {
			s.gapBefore = millis - ledger.ArchiveAfterMillis
		}
	}
}

// forget removes a file from the index, but not from the disk. The caller holds mu.
func (s *Store) forget(f *file) {
	if f == nil || s.files[f.number] != f {
		return
	}
	if s.holds(f.number) {
		s.held--
	}
	delete(s.files, f.number)
	same := func(other *file) bool { return other == f }
	s.byPlace, s.unwritten = slices.DeleteFunc(s.byPlace, same), slices.DeleteFunc(s.unwritten, same)
	s.index.remove(f.first, f.records)
	s.dateGap()
}

// learn keeps a link. The caller holds mu.
func (s *Store) learn(l link) {
	if _, known := s.links[l.hash()]; !known {
		s.links[l.hash()], s.newLinks = l, l.appendTo(s.newLinks)
	}
}

// adopt follows the chain back from a head. The caller holds mu.
func (s *Store) adopt(head ledger.ArchiveHead) {
	s.follow(head)
	s.held = 0
	for number := range s.files {
		if s.holds(number) {
			s.held++
		}
	}
	s.dateGap()
}

// Adopt sets the head after the ledger's state has been replaced. Segments that do not lead to it
// are no longer served. It does not wait for the disk.
func (s *Store) Adopt(head ledger.ArchiveHead) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.adopt(head)
}

// Add takes the segment that the ledger has archived after the head before, at the ledger time millis. Its records
// can be read when Add returns, so it must be called before a state without them is published. It does not wait for the disk.
func (s *Store) Add(before ledger.ArchiveHead, g *ledger.Segment, millis uint64) {
	if s == nil {
		return
	}
	h, image, rows := encode(before.Hash, g, millis)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.head != before {
		s.adopt(before)
	}
	s.learn(h.link)
	s.head = before.Next(h.digest)
	s.hashes = append(s.hashes, s.head.Hash)
	if s.holds(h.number) { // The log is being replayed.
		s.held++
		s.dateGap()
	} else {
		f := &file{header: h, image: image}
		s.install(f, rows)
		s.unwritten = append(s.unwritten, f)
		s.limitUnwritten()
	}
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

func (s *Store) limitUnwritten() {
	size := 0
	for _, f := range slices.Backward(slices.Clone(s.unwritten)) {
		if size += len(f.image); size > s.maxUnwritten {
			s.forget(f)
		}
	}
}

// Missing returns the number of segments under the head that this node lacks.
func (s *Store) Missing() uint64 {
	if s == nil {
		return 0
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.head.Segments - s.held
}

// Sync writes and syncs all that has been added. A failure is reported but not returned, because it must
// stop nothing. The segments then stay in memory for the next attempt.
func (s *Store) Sync() {
	if s == nil {
		return
	}
	if err := s.Flush(); err != nil {
		s.report("cannot write the archive; the ledger continues without it", err)
	}
}

// Flush is Sync for a caller that handles the failure.
func (s *Store) Flush() error {
	s.disk.Lock()
	defer s.disk.Unlock()
	s.mu.RLock()
	links, files := s.newLinks, slices.Clone(s.unwritten)
	s.mu.RUnlock()
	if len(links) > 0 {
		if err := appendLinks(s.dir, links); err != nil {
			return err
		}
		s.mu.Lock()
		s.newLinks = s.newLinks[len(links):]
		s.mu.Unlock()
	}
	for _, f := range files {
		if err := s.write(f.number, f.image); err != nil { // Only the holder of disk changes an image.
			return err
		}
		s.mu.Lock()
		f.image, s.unwritten = nil, slices.DeleteFunc(s.unwritten, func(other *file) bool { return other == f })
		s.mu.Unlock()
	}
	return nil
}

func (s *Store) write(number uint64, image []byte) error {
	path := pathOf(s.dir, number)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return s.writeFile(path, image)
}

// Run writes segments as they are added, until ctx ends.
func (s *Store) Run(ctx context.Context) {
	retry := time.NewTicker(retryEvery)
	defer retry.Stop()
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-s.wake:
		case <-retry.C:
		}
		s.Sync()
	}
}

// read calls use with the contents of a file. If that fails, the segment becomes a gap. The first read
// from the disk verifies the body, because the file may be a copy from elsewhere, and anyone can compute checksums.
func (s *Store) read(f *file, use func(io.ReaderAt) ([]byte, error)) ([]byte, error) {
	s.mu.RLock()
	image := f.image
	s.mu.RUnlock()
	if image != nil {
		return use(bytes.NewReader(image))
	}
	b, err := s.readFile(f.number, func(r io.ReaderAt) ([]byte, error) {
		if !f.verified.Load() {
			if _, err := readBody(r, f.digest); err != nil {
				return nil, err
			}
			f.verified.Store(true)
		}
		return use(r)
	})
	if err != nil {
		s.mu.Lock()
		s.forget(f)
		s.mu.Unlock()
		s.report("cannot read "+pathOf(s.dir, f.number)+", so it will be restored", err)
		return nil, errors.Join(ErrGap, err)
	}
	return b, nil
}

func (s *Store) readFile(number uint64, use func(io.ReaderAt) ([]byte, error)) ([]byte, error) {
	f, err := os.Open(pathOf(s.dir, number))
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return use(f)
}

// Write stores the segment after the head before in an archive that no Store has open, and returns the new head.
func Write(dir string, before ledger.ArchiveHead, g *ledger.Segment) (ledger.ArchiveHead, error) {
	if g.Number != before.Segments+1 || len(g.Inflows)+len(g.Outflows)+len(g.Batches) > maxRecords {
		return before, errors.New("the segment does not follow the head, or has too many records")
	}
	h, image, _ := encode(before.Hash, g, 0)
	if h.body > ledger.MaxSegmentBytes {
		return before, errors.New("the segment is too large")
	}
	if err := appendLinks(dir, h.appendTo(nil)); err != nil {
		return before, err
	}
	s := Store{dir: dir, writeFile: atomicfile.Write}
	return before.Next(h.digest), s.write(h.number, image)
}
