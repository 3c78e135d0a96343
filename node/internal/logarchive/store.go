package logarchive

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coffer-network/coffer/ledger"
)

const (
	// MaxAge is how long the store keeps an entry.
	MaxAge = 30 * 24 * time.Hour
	// DefaultMiB is the default size limit.
	DefaultMiB = 2048
	// MinMiB is the size below which the store does not shrink, even on a full disk. It lets a
	// running guardian keep up, to whom a missing log would make honest payouts look like theft.
	MinMiB = 16

	// The store is pruned by whole segments, so a segment is closed at this size or age.
	segmentBytes = 2 << 20
	segmentAge   = time.Hour
)

// ErrNothingNew means that the archive has no certified entry at or above the requested height.
var ErrNothingNew = errors.New("the log has no newer certified entries")

// PrunedError means that the archive lacks the requested height but has later ones. The entry was
// pruned or damaged, or the node never applied it because it installed a snapshot.
type PrunedError struct {
	Next uint64 // the height at which the archive continues, as the server claims
}

func (e *PrunedError) Error() string {
	return fmt.Sprintf("the requested log entries are not archived; the archive continues at height %d", e.Next)
}

// Store keeps certified pages in a directory. It may have gaps. It is safe for concurrent use and
// keeps no file open, but only one process may change the directory.
type Store struct {
	// Durable makes Append synchronize its file. Nodes do without, because they replay their Raft
	// log after a crash. Set it before the first Append.
	Durable bool

	dir string
	now func() time.Time

	root atomic.Uint64 // see EndPagesAtRoot

	writing sync.Mutex // serializes Append and Prune, which may then read the fields below
	tidy    bool       // the directory exists and holds nothing beyond the end of the store

	mu       sync.Mutex // is never held during I/O, so slow readers cannot delay the writer
	segments []segment  // ascending
	last     uint64     // the newest height; 0 if the store is empty
	head     ledger.Hash
}

// Open reads the store in dir without changing it. The first Append creates the directory.
func Open(dir string) (*Store, error) {
	s := &Store{dir: dir, now: time.Now}
	files, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("open the log archive: %w", err)
	}
	var segments []segment
	for _, file := range files {
		seg, ok := parseSegment(file.Name())
		if info, err := file.Info(); ok && err == nil {
			seg.size = info.Size()
			segments = append(segments, seg)
		}
	}
	if err := s.endBefore(segments, math.MaxUint64); err != nil {
		return nil, fmt.Errorf("open the log archive: %w", err)
	}
	return s, nil
}

func (s *Store) path(seg segment) string { return filepath.Join(s.dir, seg.name()) }

// endBefore makes the store end with the last intact record of segments that lies below height.
// The next Append removes the rest from the disk.
func (s *Store) endBefore(segments []segment, height uint64) error {
	s.tidy = false
	for i, seg := range slices.Backward(segments) {
		f, err := os.Open(s.path(seg))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil { // The file may be intact, so it must not be given up.
			return err
		}
		r, p, ok := seg.lastRecord(f, height)
		_ = f.Close() // It was only read.
		if ok {
			seg.size = r.end
			s.publish(append(slices.Clone(segments[:i]), seg), r.last, p.head())
			return nil
		}
	}
	s.publish(nil, 0, ledger.Hash{})
	return nil
}

// publish replaces the index. Readers keep the slice, so it must not be changed afterwards.
func (s *Store) publish(segments []segment, last uint64, head ledger.Hash) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.segments, s.last, s.head = segments, last, head
}

// Status describes a store. All its fields are zero if the store is empty.
type Status struct {
	First, Last uint64 // heights, between which there may be gaps
	Bytes       int64
}

// Status returns the extent of the store.
func (s *Store) Status() (st Status) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.segments) > 0 {
		st.First, st.Last = s.segments[0].first, s.last
	}
	for _, seg := range s.segments {
		st.Bytes += seg.size
	}
	return st
}

// Append stores a page that the caller has verified. It skips entries that are already stored, and
// leaves a gap before a page that begins later. If the page contradicts stored entries, as it can
// after disaster recovery, it replaces them and everything after them.
func (s *Store) Append(p Page) error {
	if err := p.check(); err != nil {
		return err
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	if p.First() <= s.last {
		common := min(p.Last(), s.last)
		stored, err := s.read(common, false)
		var pruned *PrunedError
		switch {
		case err != nil && !errors.As(err, &pruned):
			return err
		case err != nil && common < s.last: // The store grows only at its end, so gaps stay.
			return nil
		case err == nil && stored.Entries[0].Header == p.Entries[common-p.First()].Header:
			if p.Entries = p.Entries[common-p.First()+1:]; len(p.Entries) == 0 {
				return nil
			}
		default:
			if err := s.endBefore(s.segments, p.First()); err != nil {
				return fmt.Errorf("cut the log archive: %w", err)
			}
		}
	}
	if err := s.write(p); err != nil {
		return fmt.Errorf("append to the log archive: %w", err)
	}
	return nil
}

func (s *Store) write(p Page) error {
	b, err := encodeRecord(p)
	if err != nil {
		return err
	}
	if err := s.removeExcess(); err != nil {
		return err
	}
	segments, now := slices.Clone(s.segments), s.now()
	if !s.continues(p, now) {
		segments = append(segments, segment{first: p.First(), created: now})
	}
	seg := &segments[len(segments)-1]
	if err := writeRecord(s.path(*seg), seg.size, b, s.Durable); err != nil {
		s.tidy = false
		return err
	}
	seg.size += int64(len(b))
	s.publish(segments, p.Last(), p.head())
	return nil
}

// continues reports whether p belongs into the newest segment.
func (s *Store) continues(p Page, now time.Time) bool {
	if len(s.segments) == 0 || p.Entries[0].Header.Prev != s.head {
		return false
	}
	seg := s.segments[len(s.segments)-1]
	info, err := os.Stat(s.path(seg)) // An operator who needs space may have deleted it.
	return err == nil && info.Size() == seg.size && seg.size < segmentBytes && now.Sub(seg.created) < segmentAge
}

// removeExcess deletes what lies on the disk beyond the end of the store.
func (s *Store) removeExcess() error {
	if s.tidy {
		return nil
	}
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	files, err := os.ReadDir(s.dir)
	if err != nil {
		return err
	}
	for _, file := range slices.Backward(files) {
		if seg, ok := parseSegment(file.Name()); ok && seg.first > s.last {
			if err := os.Remove(s.path(seg)); err != nil {
				return err
			}
		}
	}
	if n := len(s.segments); n > 0 {
		err := os.Truncate(s.path(s.segments[n-1]), s.segments[n-1].size)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	s.tidy = true
	return nil
}

// EndPagesAtRoot makes Read end a page with the last certificate that names the state root at a height. A merged
// page has only its last certificate, so readers would otherwise not get that one. It replaces the previous height.
func (s *Store) EndPagesAtRoot(height uint64) { s.root.Store(height) }

// Read returns the longest page that begins at the given height. The error is ErrNothingNew, a
// *PrunedError or a failure of the disk.
func (s *Store) Read(from uint64) (Page, error) { return s.read(max(from, 1), true) }

// read returns the rest of the record that holds from. With merge, it adds the following records.
func (s *Store) read(from uint64, merge bool) (Page, error) {
	s.mu.Lock()
	segments, last := s.segments, s.last
	s.mu.Unlock()
	if from > last {
		return Page{}, ErrNothingNew
	}
	later := sort.Search(len(segments), func(i int) bool { return segments[i].first > from })
	r := pageReader{from: from, merge: merge, resume: last + 1, root: s.root.Load()}
	if later < len(segments) {
		r.resume = segments[later].first
	}
	for _, seg := range segments[max(later-1, 0):] {
		if r.done || seg.first > r.from {
			break
		}
		if err := r.scan(s.path(seg), seg); err != nil {
			return Page{}, fmt.Errorf("read the log archive: %w", err)
		}
	}
	if len(r.page.Entries) == 0 {
		return Page{}, &PrunedError{Next: r.resume}
	}
	return r.page, nil
}

// pageReader collects consecutive records into one page.
type pageReader struct {
	page        Page
	from        uint64 // the next height to read
	resume      uint64 // where the archive continues if the page stays empty
	root        uint64 // the height of the state root at which the page ends, or 0
	merge, done bool
}

// endsBefore reports whether the page would lose its certificate of r.root by continuing with next.
func (r *pageReader) endsBefore(next Page) bool {
	return r.root != 0 && r.page.Certificate.Approval.RootHeight == r.root && next.Certificate.Approval.RootHeight != r.root
}

func (r *pageReader) scan(path string, seg segment) error {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) { // It was pruned in the meantime.
		return nil
	} else if err != nil {
		return err
	}
	defer f.Close()
	for rec := range seg.records(f) {
		if rec.last < r.from {
			continue
		}
		next, err := rec.read(f)
		if err != nil { // A damaged record is a gap, which the reader fills from another server.
			r.resume, r.done = min(r.resume, rec.last+1), true
			return nil //nolint:nilerr // See above.
		}
		next.Entries = next.Entries[r.from-rec.first:]
		if r.done = r.endsBefore(next) || !r.page.extend(next) || !r.merge; r.done {
			return nil
		}
		r.from = rec.last + 1
	}
	return nil
}

// Prune deletes the oldest segments until none is older than MaxAge and the store takes at most
// maxBytes, or MinMiB if that is more.
func (s *Store) Prune(maxBytes int64) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	excess := s.Status().Bytes - max(maxBytes, MinMiB<<20)
	for len(s.segments) > 0 && (excess > 0 || s.now().Sub(s.segments[0].created) > MaxAge) {
		oldest := s.segments[0]
		if err := os.Remove(s.path(oldest)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("prune the log archive: %w", err)
		}
		excess -= oldest.size
		if len(s.segments) == 1 {
			s.publish(nil, 0, ledger.Hash{})
		} else {
			s.publish(s.segments[1:], s.last, s.head)
		}
	}
	return nil
}
