package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
	"github.com/dgraph-io/badger/v4/y"
	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/internal/mishap"
)

var (
	// ErrGap: the entries on disk are not one contiguous run, or the given ones
	// would not continue it.
	ErrGap = errors.New("raft log is not contiguous")
	// ErrCorrupt: an entry on disk is not what was written.
	ErrCorrupt = errors.New("corrupt raft log entry")
	// ErrTooLarge: an entry above MaxEntry.
	ErrTooLarge = fmt.Errorf("raft log entry above %d bytes", MaxEntry)
	// ErrBroken: an earlier write failed. What a disk did with it is unknown, and
	// a second fsync may succeed without having written it.
	ErrBroken = errors.New("the raft store is unusable after an earlier failure")

	// errAbsent has the text by which raft tells an absent key from a failure.
	errAbsent = errors.New("not found")
)

const (
	// valueThreshold: every value lies in the memtable's write-ahead log, none
	// in a value log. Badger rotates value logs without syncing the old one
	// unless SyncWrites is on, so an entry there could be acknowledged and lost.
	valueThreshold = 1 << 20
	// MaxEntry bounds an encoded entry, so that it stays below the threshold.
	MaxEntry = valueThreshold - 1

	// deleteBatch keys are deleted in one transaction.
	deleteBatch = 1000

	// headerSize: term, type, time, length of data.
	headerSize = 8 + 1 + 8 + 4
)

// Store is a raft.LogStore and a raft.StableStore.
type Store struct {
	db *badger.DB

	mu          sync.RWMutex
	first, last uint64            // 0, 0: no entries
	stable      map[string][]byte // all that Set stored
	broken      error
	crash       func() error // tests: what happens after a transaction is durable

	deleting sync.Mutex // one deletion at a time: two that a crash cuts short could leave a hole

	sync  func() error // db.Sync; a test's is slower
	syncs syncs
	pages pages
}

var (
	_ raft.LogStore          = (*Store)(nil)
	_ raft.StableStore       = (*Store)(nil)
	_ raft.MonotonicLogStore = (*Store)(nil)
)

// Open opens the store in dir, which is made if absent, and refuses a log with
// a gap.
func Open(dir string) (*Store, error) { return open(dir, memTableFor(dir)) }

func open(dir string, memTable int64) (*Store, error) {
	threshold := min(valueThreshold, memTable*15/100) // smaller only in tests
	db, err := badger.Open(badger.DefaultOptions(dir).WithLogger(nil).
		WithSyncWrites(false). // one Sync per call instead; the same durability
		WithValueThreshold(threshold).WithMemTableSize(memTable).WithNumMemtables(2).
		WithCompression(0).WithBlockCacheSize(0).
		// A compaction leaves out what it cannot read, so damage is also what is missing (GetLog),
		// and raft's term and vote are kept in memory.
		WithChecksumVerificationMode(options.OnBlockRead).
		WithNumVersionsToKeep(1).WithDetectConflicts(false).WithMetricsEnabled(false).
		WithValueLogFileSize(64 << 20).WithNumCompactors(2).
		// One level, into which each memtable goes at once: what was deleted frees its
		// space with the next one. Badger's own targets keep it for weeks.
		WithNumLevelZeroTables(1).WithBaseLevelSize(1 << 40).WithBaseTableSize(16 << 20))
	if err != nil && strings.Contains(err.Error(), y.ErrChecksumMismatch.Error()) { // Badger does not wrap it
		at, _, _ := strings.Cut(err.Error(), " err:")
		err = fmt.Errorf("%w: near the end of the log: %s", ErrCorrupt, at)
	}
	if err != nil {
		return nil, fmt.Errorf("open raft store: %w", err)
	}
	s := &Store{db: db, sync: db.Sync, pages: pages{dir: dir}}
	err = s.load()
	if err == nil {
		err = s.level()
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("open raft store: %w", err), db.Close())
	}
	return s, nil
}

// Close closes the store.
func (s *Store) Close() error {
	if err := s.db.Close(); err != nil {
		return fmt.Errorf("close raft store: %w", err)
	}
	return nil
}

// IsMonotonic tells raft to empty the log rather than leave a gap in it.
func (s *Store) IsMonotonic() bool { return true }

var logPrefix = []byte{'L'}

func logKey(i uint64) []byte       { return binary.BigEndian.AppendUint64([]byte{'L'}, i) }
func stableKey(name []byte) []byte { return append([]byte{'M'}, name...) }

// load reads the bounds and makes sure that every entry between them is there and whole:
// raft ends the process where it meets one that cannot be read.
//
// Badger passes over a damaged block as if its entries were not there. So what is missing
// is damage, and at the end of the log only the verification of all tables shows it.
func (s *Store) load() error {
	if err := s.bounds(); err != nil {
		return err
	}
	next := s.first
	s.stable = map[string][]byte{}
	err := s.db.View(func(t *badger.Txn) error {
		named := t.NewIterator(badger.IteratorOptions{Prefix: stableKey(nil)})
		defer named.Close()
		for named.Rewind(); named.Valid(); named.Next() {
			v, err := named.Item().ValueCopy(nil)
			if err != nil {
				return fmt.Errorf("read raft's %s: %w", named.Item().Key()[1:], err)
			}
			s.stable[string(named.Item().Key()[1:])] = v
		}
		it := t.NewIterator(badger.IteratorOptions{Prefix: logPrefix})
		defer it.Close()
		for it.Rewind(); it.Valid() && binary.BigEndian.Uint64(it.Item().Key()[1:]) == next; it.Next() {
			next++
		}
		return nil
	})
	if err != nil {
		return err
	}
	if s.last != 0 && next != s.last+1 || s.last == 0 && s.first != 0 {
		return fmt.Errorf("%w: entry %d cannot be read (the log holds entries %d to %d)", ErrCorrupt, next, s.first, s.last)
	}
	if err := s.db.VerifyChecksum(); err != nil {
		return fmt.Errorf("%w: entry %d or a later one: %w", ErrCorrupt, next, err)
	}
	return nil
}

// level brings the tables of a store that an earlier release wrote to the last level.
func (s *Store) level() error {
	levels := s.db.Levels()
	for _, l := range levels[1 : len(levels)-1] {
		if l.NumTables > 0 {
			return s.db.Flatten(1)
		}
	}
	return nil
}

// bounds finds the first and the last entry.
func (s *Store) bounds() error {
	return s.db.View(func(t *badger.Txn) error {
		seek := func(reverse bool, from []byte) uint64 {
			it := t.NewIterator(badger.IteratorOptions{Reverse: reverse})
			defer it.Close()
			if it.Seek(from); it.ValidForPrefix(logPrefix) {
				return binary.BigEndian.Uint64(it.Item().Key()[1:])
			}
			return 0
		}
		s.first, s.last = seek(false, logPrefix), seek(true, logKey(^uint64(0)))
		return nil
	})
}

// FirstIndex returns the first entry's index, 0 if there are none.
func (s *Store) FirstIndex() (uint64, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.first, nil
}

// LastIndex returns the last entry's index, 0 if there are none.
func (s *Store) LastIndex() (uint64, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.last, nil
}

func encode(l *raft.Log) []byte {
	b := make([]byte, 0, headerSize+len(l.Data)+len(l.Extensions))
	b = binary.BigEndian.AppendUint64(b, l.Term)
	b = append(b, byte(l.Type))
	b = binary.BigEndian.AppendUint64(b, uint64(l.AppendedAt.UnixNano()))
	b = binary.BigEndian.AppendUint32(b, uint32(len(l.Data)))
	b = append(b, l.Data...)
	return append(b, l.Extensions...)
}

func decode(i uint64, b []byte, l *raft.Log) error {
	if len(b) < headerSize {
		return fmt.Errorf("%w: entry %d has only %d bytes", ErrCorrupt, i, len(b))
	}
	n := int64(binary.BigEndian.Uint32(b[headerSize-4:]))
	rest := b[headerSize:]
	if n > int64(len(rest)) {
		return fmt.Errorf("%w: entry %d declares %d bytes of data but has %d", ErrCorrupt, i, n, len(rest))
	}
	*l = raft.Log{
		Index: i, Term: binary.BigEndian.Uint64(b), Type: raft.LogType(b[8]),
		AppendedAt: time.Unix(0, int64(binary.BigEndian.Uint64(b[9:]))),
		Data:       append([]byte(nil), rest[:n]...),
	}
	if int64(len(rest)) > n {
		l.Extensions = append([]byte(nil), rest[n:]...)
	}
	return nil
}

// GetLog reads one entry.
func (s *Store) GetLog(i uint64, l *raft.Log) (err error) {
	defer func() { // Badger trusts the lengths in a block before its checksum
		if r := recover(); r != nil {
			err = fmt.Errorf("%w: %d: %v", ErrCorrupt, i, r)
		}
	}()
	if err = s.read(i, l); !errors.Is(err, raft.ErrLogNotFound) {
		return err
	}
	// It may have been stored while it was looked for. Nobody stores or deletes now.
	s.mu.RLock()
	defer s.mu.RUnlock()
	if i < s.first || i > s.last || i == 0 {
		return raft.ErrLogNotFound
	}
	if err = s.read(i, l); errors.Is(err, raft.ErrLogNotFound) {
		return fmt.Errorf("%w: entry %d cannot be read", ErrCorrupt, i)
	}
	return err
}

func (s *Store) read(i uint64, l *raft.Log) error {
	return s.db.View(func(t *badger.Txn) error {
		it, err := t.Get(logKey(i))
		if errors.Is(err, badger.ErrKeyNotFound) {
			return raft.ErrLogNotFound
		}
		if err != nil {
			return fmt.Errorf("%w: %d: %w", ErrCorrupt, i, err)
		}
		return it.Value(func(b []byte) error { return decode(i, b, l) })
	})
}

// StoreLog stores one entry.
func (s *Store) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs appends entries, in order, and returns when they are durable.
func (s *Store) StoreLogs(ls []*raft.Log) error {
	if len(ls) == 0 {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	next := s.last + 1
	if s.last == 0 {
		next = ls[0].Index
	}
	values := make([][]byte, len(ls))
	for i, l := range ls {
		if l.Index == 0 || l.Index != next+uint64(i) {
			return fmt.Errorf("%w: got entry %d, expected %d", ErrGap, l.Index, next+uint64(i))
		}
		if values[i] = encode(l); len(values[i]) > MaxEntry {
			return fmt.Errorf("entry %d of %d bytes: %w", l.Index, len(values[i]), ErrTooLarge)
		}
	}
	err := s.write(len(ls), func(t *badger.Txn, i int) error { return t.Set(logKey(ls[i].Index), values[i]) })
	if err != nil {
		return fmt.Errorf("store raft log entries %d to %d: %w", ls[0].Index, ls[len(ls)-1].Index, err)
	}
	if s.first == 0 {
		s.first = ls[0].Index
	}
	s.last = ls[len(ls)-1].Index
	return nil
}

// write runs n steps in as few transactions as they fit and syncs each.
//
// Why not one Sync at the end: Badger may begin a new memtable between two
// transactions, and Sync reaches the newest one's write-ahead log only.
func (s *Store) write(n int, step func(t *badger.Txn, i int) error) (err error) {
	if s.broken != nil {
		return s.broken
	}
	defer func() {
		if err != nil {
			s.broken = fmt.Errorf("%w: %w", ErrBroken, err)
		}
	}()
	for done := 0; done < n; {
		t := s.db.NewTransaction(true)
		from := done
		for done < n {
			err := step(t, done)
			if errors.Is(err, badger.ErrTxnTooBig) && done > from {
				break
			}
			if err != nil {
				t.Discard()
				return err
			}
			done++
		}
		if err := t.Commit(); err != nil {
			return err
		}
		s.pages.small()
		s.syncs.begins(time.Now())
		mishap.DelaySync()
		err := s.sync()
		s.syncs.ends(time.Now())
		if err != nil {
			return err
		}
		if s.crash != nil {
			if err := s.crash(); err != nil {
				return err
			}
		}
	}
	return nil
}

// DeleteRange deletes the entries from … to, both included. The head of the log
// goes in ascending order, its tail in descending order, so that what a crash
// leaves is one run. Others may store entries between its steps: a slow disk takes
// seconds for a compaction.
func (s *Store) DeleteRange(from, to uint64) error {
	s.deleting.Lock()
	defer s.deleting.Unlock()
	s.mu.Lock()
	from, to = max(from, s.first), min(to, s.last)
	tail := from > s.first
	switch {
	case s.last == 0 || from > to:
		s.mu.Unlock()
		return nil
	case tail && to < s.last:
		defer s.mu.Unlock()
		return fmt.Errorf("%w: delete %d to %d within %d to %d", ErrGap, from, to, s.first, s.last)
	case tail:
		s.last = from - 1
	case to == s.last:
		s.first, s.last = 0, 0
	default:
		s.first = to + 1
	}
	s.mu.Unlock()
	n := to - from + 1
	for done := uint64(0); done < n; {
		size := min(n-done, deleteBatch)
		if err := s.delete(int(size), func(i int) uint64 {
			if tail {
				return to - done - uint64(i)
			}
			return from + done + uint64(i)
		}); err != nil {
			return fmt.Errorf("delete raft log entries %d to %d: %w", from, to, err)
		}
		done += size
	}
	return nil
}

func (s *Store) delete(n int, index func(i int) uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.write(n, func(t *badger.Txn, i int) error { return t.Delete(logKey(index(i))) })
}

// Set stores a value of raft's own: its term, its vote.
func (s *Store) Set(name, value []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	value = append([]byte(nil), value...)
	if err := s.write(1, func(t *badger.Txn, _ int) error { return t.Set(stableKey(name), value) }); err != nil {
		return fmt.Errorf("store raft's %s: %w", name, err)
	}
	s.stable[string(name)] = value
	return nil
}

// Get returns what Set stored.
func (s *Store) Get(name []byte) ([]byte, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	value, ok := s.stable[string(name)]
	if !ok {
		return nil, errAbsent
	}
	return append([]byte(nil), value...), nil
}

// SetUint64 is Set of a number.
func (s *Store) SetUint64(name []byte, v uint64) error {
	return s.Set(name, binary.BigEndian.AppendUint64(nil, v))
}

// GetUint64 is Get of a number.
func (s *Store) GetUint64(name []byte) (uint64, error) {
	b, err := s.Get(name)
	if err != nil {
		return 0, err
	}
	if len(b) != 8 {
		return 0, fmt.Errorf("read raft's %s: got %d bytes, expected 8", name, len(b))
	}
	return binary.BigEndian.Uint64(b), nil
}
