package raftlog

import (
	"bytes"
	"os"
	"testing"

	"github.com/hashicorp/raft"
)

// crashed returns a directory as a process leaves it that is killed after storing the entries.
func crashed(t *testing.T, memTable int64, ls []*raft.Log) string {
	t.Helper()
	running, left := t.TempDir(), t.TempDir()
	s, err := open(running, memTable)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = s.Close() }()
	if err := s.StoreLogs(ls); err != nil {
		t.Fatal(err)
	}
	files, err := os.ReadDir(running)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		copySparse(t, running+"/"+f.Name(), left+"/"+f.Name())
	}
	return left
}

// copySparse copies a file without writing the zeros at its end, with which Badger preallocates its logs.
func copySparse(t *testing.T, from, to string) {
	t.Helper()
	b, err := os.ReadFile(from)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(to, bytes.TrimRight(b, "\x00"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(to, int64(len(b))); err != nil {
		t.Fatal(err)
	}
}

func TestOpensAfterCrash(t *testing.T) {
	for name, tc := range map[string]struct {
		memTable int64
		entries  uint64
	}{
		"of this release":       {memTableSize, 3},
		"of an earlier release": {releasedMemTableSize, 2 * memTableSize / MaxEntry},
	} {
		t.Run(name, func(t *testing.T) {
			var ls []*raft.Log
			for i := range tc.entries {
				l := entry(i + 1)
				l.Data, l.Extensions = bytes.Repeat([]byte{byte(i + 1)}, MaxEntry-headerSize), nil
				ls = append(ls, l)
			}
			dir := crashed(t, tc.memTable, ls)
			for _, want := range []int64{tc.memTable, memTableSize} {
				s, err := Open(dir)
				if err != nil {
					t.Fatal(err)
				}
				if got := s.db.Opts().MemTableSize; got != want {
					t.Errorf("the memtable has %d bytes, want %d", got, want)
				}
				wantBounds(t, s, 1, tc.entries)
				for _, l := range ls {
					wantEntry(t, s, l)
				}
				if err := s.Close(); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}
