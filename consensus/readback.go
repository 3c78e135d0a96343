package consensus

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"
)

// Once a snapshot is stored, the oldest one is deleted and raft compacts the log. A snapshot is
// therefore read back while it still has its temporary name. If that fails, the file is deleted
// and raft gets an error, so the stored snapshots and the log stay as they are and the node can
// restart from them (spec: consensus §5.3).

// readBack checks the finished temporary files of the snapshot.
//
// The node's own state is decoded as at a restart, which holds a second copy of it in memory
// until readBack returns. Raft takes one snapshot at a time, so there is never a third. The state
// of another member was decoded while it was received, so comparing its hash is sufficient.
func (k *sink) readBack() error {
	var (
		meta fileMeta
		err  error
	)
	if k.own() {
		meta, err = k.store.load(k.file.Name())
	} else {
		meta, err = k.store.verify(k.file.Name())
	}
	switch {
	case err != nil:
		return err
	case k.own():
		return k.store.checkNewHeaders(meta.Stream)
	case meta.HeadersFrom != 0:
		return checkReceivedHeaders(k.headers.Name(), meta)
	}
	return nil
}

// load decodes the state in a snapshot file, discards it, and returns the file's metadata.
func (s *snapshots) load(path string) (fileMeta, error) {
	f, meta, err := openBody(path)
	if err != nil {
		return meta, err
	}
	defer f.Close()
	_, err = s.c.readBody(bufio.NewReaderSize(f, 1<<20), meta.Stream)
	return meta, err
}

// checkNewHeaders verifies the headers in the chain's file between the newest stored snapshot
// and next. After compaction they can no longer be recomputed from the log. The earlier ones were
// verified with their own snapshot.
func (s *snapshots) checkNewHeaders(next streamHead) error {
	from, _ := next.start()
	s.mu.Lock()
	if len(s.list) > 0 {
		from = max(from, s.list[0].meta.Stream.Height)
	}
	s.mu.Unlock()
	if from >= next.Height {
		return nil
	}
	head, err := s.c.chain.headAt(from)
	if err != nil {
		return err
	}
	r, f, err := s.c.chain.open(from, next.Height)
	if err != nil {
		return err
	}
	defer f.Close()
	if head, err = walk(r, from, head, next.Height, nil); err == nil && head != next.Head {
		return fmt.Errorf("header %d: %w", next.Height, errBrokenLink)
	}
	return err
}

// checkReceivedHeaders verifies that the headers stored beside a received snapshot lead to its head.
func checkReceivedHeaders(path string, meta fileMeta) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	var first [recordSize]byte
	if _, err := f.ReadAt(first[:], 0); err != nil {
		return fmt.Errorf("read header %d: %w", meta.HeadersFrom, err)
	}
	head, err := walk(f, meta.HeadersFrom-1, decodeHeader(first[:]).Prev, meta.Stream.Height, nil)
	if err == nil && head != meta.Stream.Head {
		return fmt.Errorf("header %d: %w", meta.Stream.Height, errBrokenLink)
	}
	return err
}

// maxBackoffDoublings limits the pause after failed snapshots to 32 snapshot intervals, which is
// 16 minutes by default. Each attempt writes and decodes the whole state, and a state that cannot
// be loaded usually stays so until the program is upgraded.
const maxBackoffDoublings = 5

// snapshotFailures counts the node's own snapshots that have failed since one was last stored.
type snapshotFailures struct {
	mu      sync.Mutex
	count   uint64
	retryAt time.Time
}

func (f *snapshotFailures) consecutive() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.count
}

// backingOff reports whether it is too early for another attempt.
func (f *snapshotFailures) backingOff() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return time.Now().Before(f.retryAt)
}

func (f *snapshotFailures) add(interval time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.count++
	f.retryAt = time.Now().Add(interval << min(f.count, maxBackoffDoublings))
}

func (f *snapshotFailures) reset() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.count, f.retryAt = 0, time.Time{}
}

// failed records that the snapshot could not be written or read back, and returns err. A snapshot
// of the leader that was installed meanwhile may have replaced the headers, which is not a failure.
func (k *sink) failed(err error) error {
	if newest, _ := k.store.newest(); k.own() && newest <= k.index {
		k.store.failures.add(k.store.c.cfg.Settings.SnapshotInterval)
	}
	return err
}

// logContinues checks that the log continues the snapshot at index. When the newest snapshot
// cannot be loaded at the start, raft falls back to the older one, and panics on a missing entry.
func (c *Consensus) logContinues(index uint64) error {
	first, err := c.cfg.Log.FirstIndex()
	if err != nil {
		return fmt.Errorf("read first index: %w", err)
	}
	if first > index+1 {
		return errors.Join(c.unread, fmt.Errorf("%w: the older one ends at entry %d, and the log begins at entry %d", errSnapshot, index, first))
	}
	return nil
}
