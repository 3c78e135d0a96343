package logarchive

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

func appendAll(t *testing.T, s *Store, entries []Entry, perPage int) {
	t.Helper()
	for part := range slices.Chunk(entries, perPage) {
		noError(t, s.Append(unsigned(part)))
	}
}

func diskBytes(s *Store) (n int64) {
	for _, file := range must(os.ReadDir(s.dir)) {
		n += must(file.Info()).Size()
	}
	return n
}

func TestStoreSkipsRepeatedEntriesAndReportsGaps(t *testing.T) {
	s, log := emptyStore(t), chain(1, 60, 20)
	if _, err := s.Read(1); !errors.Is(err, ErrNothingNew) {
		t.Fatalf("empty store: %v", err)
	}
	appendAll(t, s, log[10:20], 3)
	appendAll(t, s, log[:30], 4)
	appendAll(t, s, log[40:], 5)
	for _, s := range []*Store{s, must(Open(s.dir))} {
		wantGap(t, s, 1, 11)
		wantPage(t, s, log[11:30])
		wantGap(t, s, 31, 41)
		wantPage(t, s, log[40:])
		if _, err := s.Read(61); !errors.Is(err, ErrNothingNew) {
			t.Fatalf("beyond the end: %v", err)
		}
	}
}

func TestStoreReplacesAContradictedHistory(t *testing.T) {
	s, old, adopted := emptyStore(t), chain(1, 50, 20), chain(2, 50, 20)
	appendAll(t, s, old[:30], 10)
	appendAll(t, s, old[40:], 10)
	appendAll(t, s, adopted[10:25], 5)
	for _, s := range []*Store{s, must(Open(s.dir))} {
		wantPage(t, s, old[:10])
		wantPage(t, s, adopted[10:25])
		if st := s.Status(); st.Last != 25 || st.Bytes != diskBytes(s) {
			t.Fatalf("%+v, with %d bytes on disk", st, diskBytes(s))
		}
	}
}

func TestStoreRecoversFromATornWrite(t *testing.T) {
	log := chain(1, 9, 20)
	s := emptyStore(t)
	appendAll(t, s, log, 3)
	path := s.path(s.segments[0])
	whole := must(os.ReadFile(path))
	for size := 0; size < len(whole); size += 17 {
		for _, zeros := range []int{0, len(whole) - size} {
			dir := t.TempDir()
			noError(t, os.WriteFile(filepath.Join(dir, filepath.Base(path)), slices.Concat(whole[:size], make([]byte, zeros)), 0o600))
			reopened := must(Open(dir))
			appendAll(t, reopened, log, 2)
			wantPage(t, must(Open(dir)), log)
		}
	}
}

func TestDamagedOrDeletedFilesAreGaps(t *testing.T) {
	s, log := emptyStore(t), chain(1, 15, 100)
	appendAll(t, s, log[:9], 3)
	path := s.path(s.segments[0])
	b := must(os.ReadFile(path))
	b[len(b)/2]++
	noError(t, os.WriteFile(path, b, 0o600))
	wantPage(t, s, log[:3])
	wantGap(t, s, 4, 7)
	wantPage(t, s, log[6:9])

	noError(t, os.Remove(path))
	appendAll(t, s, log[9:], 3)
	wantGap(t, s, 1, 10)
	wantPage(t, s, log[9:])
}

func TestFloodedArchiveStaysBounded(t *testing.T) {
	s, log := emptyStore(t), chain(1, 400, 64<<10)
	for part := range slices.Chunk(log, 16) {
		noError(t, s.Append(unsigned(part)))
		noError(t, s.Prune(0))
		if n := diskBytes(s); n > MinMiB<<20 {
			t.Fatalf("the archive takes %d bytes", n)
		}
	}
	st := s.Status()
	if st.Last != 400 || st.Bytes < MinMiB<<19 {
		t.Fatalf("too much was pruned: %+v", st)
	}
	wantGap(t, s, 1, st.First)
	wantPage(t, s, log[st.First-1:][:MaxEntryBytes/(64<<10)])
}

func TestPruneDeletesOldEntries(t *testing.T) {
	s, log, now := emptyStore(t), chain(1, 3, 20), time.Now()
	s.now = func() time.Time { return now }
	appendAll(t, s, log[:1], 1)
	now = now.Add(MaxAge)
	appendAll(t, s, log[1:2], 1)
	noError(t, s.Prune(DefaultMiB<<20))
	wantPage(t, s, log[:2])
	now = now.Add(time.Minute)
	noError(t, s.Prune(DefaultMiB<<20))
	wantGap(t, s, 1, 2)
	now = now.Add(MaxAge)
	noError(t, s.Prune(DefaultMiB<<20))
	if s.Status() != (Status{}) || diskBytes(s) != 0 {
		t.Fatalf("%+v remains", s.Status())
	}
	appendAll(t, s, log[2:], 1)
	wantPage(t, s, log[2:])
}
