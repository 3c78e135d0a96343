package journal

import (
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/coffer-network/coffer/ledger"
)

// These intervals are in ledger time.
const (
	// The next snapshot is due after a day, or after an hour if the log has outgrown the last one.
	minSnapshotMillis = 60 * 60 * 1000
	maxSnapshotMillis = 24 * minSnapshotMillis
	// An unfinished round is repeated after retryMillis, which doubles each time up to an hour.
	retryMillis = 5 * 60 * 1000
	// keptLogMillis of the log stay before a snapshot, for guardians that lag when the disks are lost.
	keptLogMillis = 10 * 60 * 1000
)

// routine schedules the rounds of maintenance. A round checks that the journal is a witness, stores a
// snapshot if one is due, and prunes. One at a time runs in the background.
type routine struct {
	stored        object // the newest snapshot that this session has verified
	snapshotBytes int64  // its size; 0 if a snapshot is due
	started       uint64 // the ledger time when the last snapshot was due; 0 if one is due now
	logBytes      int64  // since then

	attempted  uint64 // the ledger time of the last round
	retryAfter uint64 // 0 unless that round was unfinished
	result     chan round
}

// round is the result of a round of maintenance.
type round struct {
	stored        object
	snapshotBytes int64 // 0 if the next round must store a snapshot
	unfinished    bool  // it failed, found a defect, or left objects to prune
}

// restart makes a round due now. The result of one that is still running no longer matters.
func (r *routine) restart(stored object, size int64) {
	*r = routine{stored: stored, snapshotBytes: size, result: r.result}
}

// wait returns when no round is running.
func (r *routine) wait() {
	if r.result == nil {
		return
	}
	last := <-r.result
	if r.result = nil; r.attempted == 0 {
		return
	}
	r.stored, r.snapshotBytes = last.stored, last.snapshotBytes
	if last.unfinished {
		r.retryAfter = min(max(2*r.retryAfter, retryMillis), minSnapshotMillis)
	} else {
		r.retryAfter = 0
	}
}

func (r *routine) snapshotDue(millis uint64) bool {
	return r.snapshotBytes == 0 || millis >= r.started+maxSnapshotMillis ||
		r.logBytes > r.snapshotBytes && millis >= r.started+minSnapshotMillis
}

func (r *routine) due(millis uint64) bool {
	if r.result != nil && len(r.result) == 0 {
		return false
	}
	if r.wait(); r.retryAfter != 0 {
		return millis >= r.attempted+r.retryAfter
	}
	return r.snapshotDue(millis)
}

// maintain starts a round if one is due. The journal must be open, and must have reached c.
func (s *session) maintain(ctx context.Context, c ledger.Certificate, view *ledger.State) {
	r := &s.routine
	if !r.due(view.Millis) {
		return
	}
	base, err := s.newestSnapshot(c, view)
	if err != nil {
		return // A later certificate names a root that the node has.
	}
	m := maintenance{Writer: s.Writer, dest: s.dest, id: s.id, end: s.end, base: base, round: round{stored: r.stored, snapshotBytes: r.snapshotBytes}}
	if r.snapshotDue(view.Millis) {
		if r.started, r.logBytes = view.Millis, 0; base.object(s.end.series) != r.stored {
			m.snapshotBytes = 0
		}
	}
	result := make(chan round, 1)
	r.attempted, r.result = view.Millis, result
	go func() {
		err := m.run(ctx)
		if err != nil && ctx.Err() == nil {
			m.cfg.Log.Error("cannot write a snapshot to the journal or prune it, so it keeps growing", slog.Any("err", err))
		}
		m.setSnapshotErr(err)
		m.unfinished = m.unfinished || err != nil
		result <- m.round
	}()
}

// maintenance is a round in progress. It shares nothing with the session, which continues meanwhile.
type maintenance struct {
	*Writer
	round
	dest destination
	id   string
	end  object   // of the journal when the round began
	base snapshot // the newest one
}

func (m *maintenance) run(ctx context.Context) error {
	l, err := m.dest.list(ctx)
	if err == nil && m.stored != (object{}) && !slices.Contains(l.snapshots, m.stored) {
		if err = m.dest.expect(ctx, m.stored.name()); err == nil {
			err = errUnlisted
		} else if errors.Is(err, errMissing) {
			err, m.snapshotBytes = nil, 0 // Nothing may be deleted on account of a snapshot that has vanished.
		}
	}
	if errors.Is(err, errForeign) || errors.Is(err, errUnlisted) {
		m.setDefect(err)
	}
	if err != nil {
		return err
	}
	if err := m.check(ctx, l); err != nil {
		return err
	}
	// The records come first, because no replay from the snapshot produces them.
	if err := m.dest.putRecords(ctx, l, m.cfg.Records); err != nil {
		return err
	}
	if m.snapshotBytes == 0 {
		o := m.base.object(m.end.series)
		size, err := m.dest.putSnapshot(ctx, o, m.base, m.raftPosition())
		if err != nil {
			return err
		}
		m.stored, m.snapshotBytes = o, size
		if m.unfinished { // The snapshot may have repaired the journal.
			l.snapshots = append(l.snapshots, o)
			if err := m.check(ctx, l); err != nil {
				return err
			}
		}
	}
	m.base = snapshot{} // Pruning can take hours, and must not retain a copy of the ledger.
	more, err := m.dest.prune(ctx, m.stored)
	m.unfinished = m.unfinished || more
	return err
}

// check publishes whether the journal is a witness. If its log has a gap, a snapshot becomes due.
func (m *maintenance) check(ctx context.Context, l listing) error {
	intact, err := m.dest.reaches(ctx, l, m.end)
	if err != nil {
		return err
	}
	if !intact {
		m.snapshotBytes = 0
	}
	defect := m.dest.defect(ctx, l, m.id, intact)
	m.setDefect(defect)
	m.unfinished = defect != nil
	return nil
}
