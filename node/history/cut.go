package history

import (
	"errors"
	"os"
	"slices"
	"sort"

	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/ledger"
)

// Cut deletes the records from the log index from on. It is called when a replay gives other results than a faulty
// release did on this node, and the replay then supplies the records again.
//
// It is the only call that waits for the disk. Otherwise wrong records could survive a crash, and no later replay would
// detect a difference. If the disk fails, the earlier history is deleted too, because no history is better than a wrong
// one.
func (s *Store) Cut(from uint64) {
	s.files.Lock()
	s.mu.Lock()
	if from == 0 || from > s.last {
		s.mu.Unlock()
		s.files.Unlock()
		return
	}
	s.cfg.Log.Warn("history: truncated because the log now yields different results", "from", from, "to", s.last)
	s.last, s.floor, s.since = from-1, min(s.floor, from-1), min(s.since, from)
	s.minutes = slices.DeleteFunc(s.minutes, func(r Record) bool { return r.Height >= from })
	s.recent = s.recent[:sort.Search(len(s.recent), func(i int) bool { return s.recent[i].Height >= from })]
	s.pending = slices.DeleteFunc(slices.Clone(s.pending), func(q queued) bool { return q.Height >= from })
	var err error
	if s.cfg.Dir != "" {
		err = atomicfile.Write(s.markPath(), encodeMark(s.last, s.since))
		if err = errors.Join(err, os.RemoveAll(s.coveredPath()), s.cutFiles(from)); err != nil {
			for _, g := range s.segs {
				g.remove()
			}
			s.segs, s.pending, s.since = nil, nil, from
		}
		s.written = min(s.written, from-1)
		if n := len(s.segs); n > 0 {
			s.written = s.segs[n-1].last
		}
	}
	s.mu.Unlock()
	s.files.Unlock()
	if err != nil {
		s.failed(err)
	}
}

// cutFiles truncates the segments to the records below from. The last remaining segment is opened for appending.
func (s *Store) cutFiles(from uint64) error {
	for n := len(s.segs); n > 0; n = len(s.segs) {
		g := s.segs[n-1]
		end := g.size
		if g.last >= from {
			var err error
			if end, err = g.startOf(from); err != nil {
				return err
			}
		}
		if end > headBytes {
			again, err := g.cut(end, s.cfg.Cluster)
			if err == nil {
				s.segs[n-1] = again
			}
			return err
		}
		g.remove()
		s.segs = s.segs[:n-1]
	}
	return nil
}

// startOf returns the offset of the first record at or above a log index. The segment must have one.
func (s *segment) startOf(height uint64) (int64, error) {
	at := s.walkFrom(height - 1)
	for {
		r, n, err := s.at(at)
		if err != nil || r.Height >= height {
			return at, err
		}
		at += n
	}
}

// cut truncates the segment at an offset and reopens it as the newest.
func (s *segment) cut(size int64, cluster ledger.Hash) (*segment, error) {
	if err := errors.Join(s.f.Truncate(size), s.f.Sync(), s.close()); err != nil {
		return nil, err
	}
	if err := os.Remove(s.indexPath()); err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	return open(s.path, cluster, true)
}
