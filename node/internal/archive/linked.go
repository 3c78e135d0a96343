package archive

import (
	"io"
	"slices"

	"github.com/coffer-network/coffer/ledger"
)

// Linked returns the hash of the head before a segment, followed by the segment's verified encoding.
// The head after the segment suffices to verify both. It returns nil if the segment is not here.
func (s *Store) Linked(number uint64) []byte {
	if s == nil {
		return nil
	}
	s.mu.RLock()
	l, _ := s.linkOf(number)
	f, held := s.files[number], s.holds(number)
	s.mu.RUnlock()
	if !held {
		return nil
	}
	body, err := s.read(f, func(r io.ReaderAt) ([]byte, error) { return readBody(r, l.digest) })
	if err != nil {
		return nil // The segment is now a gap, which read has reported.
	}
	return slices.Concat(l.previous[:], body)
}

// Heads returns the head after each segment that the known hash chain reaches, oldest first.
func (s *Store) Heads() (heads []ledger.ArchiveHead) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for i, hash := range s.hashes {
		heads = append(heads, ledger.ArchiveHead{Segments: s.base.Segments + 1 + uint64(i), Hash: hash})
	}
	return heads
}
