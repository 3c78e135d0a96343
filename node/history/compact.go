package history

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/coffer-network/coffer/internal/atomicfile"
)

// WithoutPrices returns the record as compaction leaves it, which is without the events of price rounds. The prices
// beside other events and in the samples of the pools remain.
func (r Record) WithoutPrices() Record {
	r.Entries = slices.DeleteFunc(slices.Clone(r.Entries), func(e Entry) bool {
		return e.Event.Name == "price" || e.Event.Name == "price-report"
	})
	return r
}

// CompactedThrough returns the log index up to which price rounds have been removed, or 0.
func (s *Store) CompactedThrough() uint64 {
	s.files.RLock()
	defer s.files.RUnlock()
	for _, g := range slices.Backward(s.segs) {
		if g.compacted {
			return g.last
		}
	}
	return 0
}

// compact runs beside the writer, whose queue would overflow on a busy node while a segment is rewritten.
func (s *Store) compact() {
	for {
		for old := s.compactable(); old != nil; old = s.compactable() {
			if err := s.rewrite(old); err != nil {
				if !errors.Is(err, os.ErrClosed) { // The store was closed, or a segment was deleted meanwhile.
					s.cfg.Log.Warn("history: cannot remove old price rounds; the node will retry at the next segment", "err", err)
					s.cfg.Failed()
				}
				break
			}
		}
		select {
		case <-s.stop:
			return
		case <-s.rotated:
		}
	}
}

// compactable returns the oldest segment that is due for compaction. Its predecessor comes first if that is small enough
// to absorb it.
func (s *Store) compactable() []*segment {
	s.files.RLock()
	defer s.files.RUnlock()
	i := slices.IndexFunc(s.segs, func(g *segment) bool { return !g.compacted })
	switch {
	case s.cfg.withPrices == 0 || i < 0 || i >= len(s.segs)-s.cfg.withPrices:
		return nil
	case i > 0 && s.segs[i].continues(s.segs[i-1]) && s.segs[i-1].size < s.cfg.segmentBytes/4:
		return slices.Clone(s.segs[i-1 : i+1])
	}
	return []*segment{s.segs[i]}
}

// rewrite replaces consecutive segments with one that has no price rounds.
func (s *Store) rewrite(old []*segment) error {
	dir := filepath.Join(s.cfg.Dir, "compacting")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }() // The next compaction removes any leftovers.
	merged, err := create(dir, s.cfg.Cluster, old[0].from, old[0].prev)
	if err != nil {
		return err
	}
	for _, g := range old {
		if err := s.copyWithoutPrices(merged, g); err != nil {
			return errors.Join(err, merged.close())
		}
	}
	if err := merged.f.Sync(); err != nil {
		return errors.Join(err, merged.close())
	}
	merged.seal()
	return s.replace(old, merged)
}

// copyWithoutPrices keeps the first and the last record even if they become empty, because they date a gap.
func (s *Store) copyWithoutPrices(to, from *segment) error {
	s.files.RLock()
	size := from.size
	s.files.RUnlock()
	for at := int64(headBytes); at < size; {
		select {
		case <-s.stop:
			return os.ErrClosed
		default:
		}
		r, n, err := from.at(at)
		if err != nil {
			return s.damaged(from, err)
		}
		at += n
		r = r.WithoutPrices()
		if r.Compacted = to.n == 0; r.Compacted || at == size || !r.empty() {
			if err := to.append([]Record{r}); err != nil {
				return err
			}
		}
	}
	return nil
}

// replace gives merged the name of the first old segment. If a crash leaves the second one behind, load removes it.
func (s *Store) replace(old []*segment, merged *segment) error {
	s.files.Lock()
	defer s.files.Unlock()
	i := slices.Index(s.segs, old[0])
	if i < 0 || i+len(old) >= len(s.segs) || !slices.Equal(s.segs[i:i+len(old)], old) {
		return merged.close() // They were cut or deleted meanwhile.
	}
	if err := os.Rename(merged.path, old[0].path); err != nil {
		return errors.Join(err, merged.close())
	}
	_ = os.Rename(merged.indexPath(), old[0].indexPath()) // An index that does not match is rebuilt at the next start.
	merged.path = old[0].path
	s.segs = slices.Replace(s.segs, i, i+len(old), merged)
	err := errors.Join(atomicfile.SyncDir(s.cfg.Dir), old[0].close())
	for _, g := range old[1:] {
		g.remove()
	}
	return errors.Join(err, s.segs[i+1].relink(merged))
}

// relink updates the header after a merge. Releases up to 0.4.0 would otherwise see a gap before the segment.
func (s *segment) relink(earlier *segment) error {
	if !s.continues(earlier) || s.prev == earlier.from {
		return nil
	}
	s.prev = earlier.from
	_, err := s.f.WriteAt(binary.BigEndian.AppendUint64(nil, s.prev), headBytes-8)
	return err
}
