package cluster

import (
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/consensus/raftlog"
)

// snapshotThreshold is the number of Raft entries after which every release takes a snapshot. No setting changes it.
const snapshotThreshold = 16_384

func nodeDirs(t *testing.T, dir string) []string {
	t.Helper()
	return orFail(filepath.Glob(filepath.Join(dir, "node-[0-9]")))(t)
}

func openRaftLog(t *testing.T, home string) *raftlog.Store {
	t.Helper()
	return orFail(raftlog.Open(filepath.Join(home, "raft", "log")))(t)
}

// padRaftLogs appends no-op entries to the logs of a stopped network, so that its nodes take a snapshot within a minute
// of their start. As many requests would take minutes of processor time. It returns the last index before the padding.
func padRaftLogs(t *testing.T, dir string) (end uint64) {
	t.Helper()
	var stores []*raftlog.Store
	var longest *raftlog.Store
	for _, home := range nodeDirs(t, dir) {
		store := openRaftLog(t, home)
		defer closeRaftLog(t, store)
		stores = append(stores, store)
		if last := orFail(store.LastIndex())(t); last > end {
			longest, end = store, last
		}
	}
	entries := raftEntries(t, longest, 1, end)
	last := entries[end-1]
	var repeated []byte
	for _, entry := range entries {
		if entry.Type == raft.LogCommand {
			repeated = entry.Data
		}
	}
	pad := func(kind raft.LogType, data []byte) {
		entries = append(entries, &raft.Log{Index: uint64(len(entries)) + 1, Term: last.Term, Type: kind, Data: data, AppendedAt: last.AppendedAt})
	}
	for range snapshotThreshold {
		pad(raft.LogNoop, nil)
	}
	// A leader accepts nothing while its last applied command is far behind, so the padding ends with a repeated one.
	pad(raft.LogCommand, repeated)
	for _, store := range stores {
		if err := store.StoreLogs(entries[orFail(store.LastIndex())(t):]); err != nil {
			t.Fatal(err)
		}
	}
	return end
}

func closeRaftLog(t *testing.T, store *raftlog.Store) {
	t.Helper()
	if err := store.Close(); err != nil {
		t.Error(err)
	}
}

func raftEntries(t *testing.T, store *raftlog.Store, first, last uint64) (entries []*raft.Log) {
	t.Helper()
	for i := first; i <= last; i++ {
		entry := &raft.Log{}
		if err := store.GetLog(i, entry); err != nil {
			t.Fatalf("read Raft entry %d: %v", i, err)
		}
		entries = append(entries, entry)
	}
	return entries
}

// snapshotIndex returns the Raft index of a node's newest snapshot, or 0 if it has none.
func snapshotIndex(t *testing.T, home string) (index uint64) {
	t.Helper()
	for _, file := range orFail(filepath.Glob(filepath.Join(home, "raft", "snapshots", "*.snap")))(t) {
		digits, _, _ := strings.Cut(filepath.Base(file), "-")
		index = max(index, orFail(strconv.ParseUint(digits, 10, 64))(t))
	}
	return index
}

func (s *sample) awaitSnapshots() {
	s.t.Helper()
	for _, home := range nodeDirs(s.t, s.dir) {
		s.until("a snapshot in "+home, func() bool { return snapshotIndex(s.t, home) > 0 })
	}
	s.step("every node has a snapshot")
}

// requireSnapshotAndLog checks that a stopped node needs both its snapshot and its log to start. The log must have lost
// the entries up to demoEnd, and must have commands after the snapshot.
func requireSnapshotAndLog(t *testing.T, home string, demoEnd uint64) {
	t.Helper()
	store := openRaftLog(t, home)
	defer closeRaftLog(t, store)
	first, last, snapshot := orFail(store.FirstIndex())(t), orFail(store.LastIndex())(t), snapshotIndex(t, home)
	isCommand := func(entry *raft.Log) bool { return entry.Type == raft.LogCommand }
	if first <= demoEnd || !slices.ContainsFunc(raftEntries(t, store, snapshot+1, last), isCommand) {
		t.Fatalf("%s has a snapshot at index %d and the entries %d to %d, and the demo ended at %d", home, snapshot, first, last, demoEnd)
	}
}
