package journal

import (
	"context"
	"errors"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/logarchive"
)

var errNoRoot = errors.New("the log does not continue the journal, which is waiting for a newer certified state root")

// session is the state of one call of Writer.Run.
type session struct {
	*Writer
	location, credentials string

	connected   bool
	needsBackup bool
	dest        destination
	id          string // empty until the journal is open
	end         object
	intact      bool   // no object is missing between a snapshot and end
	marked      uint64 // the height of the last mark since connecting
	routine     routine
}

func (s *session) stop() {
	s.publish(progress{})
	s.routine.wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.snapshotErr, s.defect = nil, nil
}

// step stores the newly certified entries.
func (s *session) step(ctx context.Context) progress { return s.witness(s.advanceJournal(ctx)) }

func (s *session) advanceJournal(ctx context.Context) progress {
	if err := errors.Join(s.connect(ctx), s.checkBackup()); err != nil {
		return progress{err: err}
	}
	s.mu.Lock()
	wanted := s.wanted // It is read first, so that the certificate covers it.
	s.mu.Unlock()
	c, view, ok := s.cfg.Node.Certified()
	if s.location == "" {
		s.marked = unlimited
	} else if ok {
		if err := s.flush(ctx, c, view, wanted); err != nil {
			s.connected = !errors.Is(err, errMissing)
			err = errors.Join(err, s.openDestination())
			return progress{err: err}
		}
		s.maintain(ctx, c, view)
	}
	// The entries since the last root stay, so that a new journal need not wait for the next root.
	s.recorder.Forget(c.Approval.RootHeight)
	return progress{through: s.marked, stored: max(s.marked, s.end.last), needsBackup: s.needsBackup}
}

// flush extends the journal to the height of c, and marks it if a signer waits.
func (s *session) flush(ctx context.Context, c ledger.Certificate, view *ledger.State, wanted uint64) error {
	// Each flush ends by looking for what the journal held before it. The writes alone would also
	// succeed on an empty mount point, or on an older copy of the journal.
	previous := ownerName
	if s.end != (object{}) {
		previous = s.end.name()
	}
	end, err := s.extend(ctx, c, view)
	if err != nil {
		return err
	}
	marked := s.marked
	if wanted > marked {
		mark := end
		mark.kind, marked = kindMark, end.last
		if err := s.dest.put(ctx, mark.name(), nil); err != nil {
			return err
		}
	}
	if err := s.dest.expect(ctx, previous); err != nil {
		return err
	}
	s.end, s.intact = end, true
	if err := s.open(ctx); err != nil {
		return err
	}
	s.marked = marked
	return nil
}

// extend writes the log from the journal's end to c, or else begins a series. It returns the new end.
func (s *session) extend(ctx context.Context, c ledger.Certificate, view *ledger.State) (end object, err error) {
	end = s.end
	pages, ok := s.pagesAfter(end, c, view)
	if !ok || !s.intact {
		base, err := s.newestSnapshot(c, view)
		if err != nil {
			return end, err
		}
		end = base.object(base.head().String()[:16])
		if pages, ok = s.pagesAfter(end, c, view); !ok || end.compare(s.end) < 0 {
			return end, errNoRoot
		}
		if s.routine.stored != end {
			size, err := s.dest.putSnapshot(ctx, end, base, s.raftPosition())
			if err != nil {
				return end, err
			}
			s.routine.restart(end, size)
		}
	}
	for _, p := range pages {
		b, err := p.Encode()
		if err != nil {
			return end, err
		}
		end = pageObject(p, end.series, max(end.millis, view.Millis))
		if err := s.dest.put(ctx, end.name(), b); err != nil {
			return end, err
		}
		s.routine.logBytes += int64(len(b))
	}
	return end, nil
}

// pagesAfter returns the pages that lead from an object to c, and whether the node has them.
func (s *session) pagesAfter(o object, c ledger.Certificate, view *ledger.State) ([]logarchive.Page, bool) {
	pages := s.recorder.Pages(o.last, c, view)
	return pages, o.head == c.Approval.Head || len(pages) > 0 && pages[0].Entries[0].Header.Prev == o.head
}

func (s *session) newestSnapshot(c ledger.Certificate, view *ledger.State) (snapshot, error) {
	if c.Approval.RootHeight == 0 {
		return genesisSnapshot(view.Genesis)
	}
	if base, ok := certifiedSnapshot(view, c, s.cfg.Node.Header); ok {
		return base, nil
	}
	return snapshot{}, errNoRoot
}

func (w *Writer) raftPosition() (at raftPosition) {
	at.Term, at.Index = w.cfg.Node.RaftPosition()
	return at
}

func pageObject(p logarchive.Page, series string, millis uint64) object {
	return object{kindPage, series, p.First(), p.Last(), millis, p.Entries[len(p.Entries)-1].Header.Head()}
}
