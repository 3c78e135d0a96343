package journal

import (
	"context"
	"log/slog"

	"github.com/coffer-network/coffer/ledger"
)

// These intervals are in ledger time.
const (
	// The next snapshot is due after a day, or after an hour if the log has outgrown the last one.
	minSnapshotMillis = 60 * 60 * 1000
	maxSnapshotMillis = 24 * minSnapshotMillis
	retryMillis       = 5 * 60 * 1000
	// keptLogMillis of the log stay before a snapshot, for guardians that lag when the disks are lost.
	keptLogMillis = 10 * 60 * 1000
)

// routine schedules the snapshots within a series. One at a time is written in the background.
type routine struct {
	started       uint64 // the ledger time of the last attempt; 0 if one is due now
	stored        object // the first snapshot of the series, if this session has verified it
	snapshotBytes int64  // 0 if the last attempt failed
	logBytes      int64  // since the last attempt
	result        chan int64
}

func (r *routine) restart(stored object, size int64) {
	r.started, r.stored, r.snapshotBytes = 0, stored, size
}

// wait returns when no snapshot is being written.
func (r *routine) wait() {
	if r.result != nil {
		r.snapshotBytes, r.result = <-r.result, nil
	}
}

func (r *routine) due(millis uint64) bool {
	if r.result != nil && len(r.result) == 0 {
		return false
	}
	r.wait()
	switch {
	case r.snapshotBytes == 0:
		return millis >= r.started+retryMillis
	case r.logBytes > r.snapshotBytes:
		return millis >= r.started+minSnapshotMillis
	}
	return millis >= r.started+maxSnapshotMillis
}

// maintain starts a routine snapshot if one is due. The journal must have reached c.
func (s *session) maintain(ctx context.Context, c ledger.Certificate, view *ledger.State) {
	r := &s.routine
	if !r.due(view.Millis) {
		return
	}
	base, err := s.newestSnapshot(c, view)
	if err != nil {
		return // A later certificate names a root that the node has.
	}
	d, o, result := s.dest, base.object(s.end.series), make(chan int64, 1)
	var size int64
	if o == r.stored {
		size = r.snapshotBytes
	}
	r.started, r.logBytes, r.result = view.Millis, 0, result
	go func() {
		size, err := s.compact(ctx, d, o, base, size)
		if err != nil && ctx.Err() == nil {
			s.cfg.Log.Error("cannot write a snapshot to the journal or prune it, so it keeps growing", slog.Any("err", err))
		}
		s.setSnapshotErr(err)
		result <- size
	}()
}

// compact copies the archived records, stores the snapshot unless its size is already known, and
// deletes the objects that it replaces. It returns the snapshot's size.
func (s *session) compact(ctx context.Context, d destination, o object, base snapshot, size int64) (int64, error) {
	l, err := d.list(ctx)
	if err != nil {
		return 0, err
	}
	// The records come first, because no replay from the snapshot produces them.
	if err := d.putRecords(ctx, l, s.cfg.Records); err != nil {
		return 0, err
	}
	if size == 0 {
		if size, err = d.putSnapshot(ctx, o, base, s.raftPosition()); err != nil {
			return 0, err
		}
	}
	for _, old := range l.objects(kindSnapshot, kindPage, kindMark) {
		if old.compare(o) < 0 && (old.kind == kindSnapshot || old.millis+keptLogMillis < o.millis) {
			if err := d.delete(ctx, old.name()); err != nil {
				return 0, err
			}
		}
	}
	return size, nil
}
