package history

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger"
)

// righted is the correct result of a command for which rec has a wrong one.
func righted(h uint64) Record {
	r := rec(h)
	r.Code, r.Entries = ledger.NotAllowed, nil
	r.Request = ledger.Hash{byte(h), byte(h >> 8), 7}
	return r
}

// Cut permanently removes all records from the first height that differs, and keeps the rest. The test fails if Cut
// leaves the old mark, the old index or the old length of the segment.
func TestCut(t *testing.T) {
	for name, x := range map[string]struct {
		from    uint64
		restart bool // The wrong records are from before a restart.
	}{
		"in memory":               {895, false},
		"in the newest segment":   {880, true},
		"some segments back":      {400, true},
		"all of it":               {1, true},
		"all of it, in one life":  {1, false},
		"a height without record": {600, true},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			s := Open(small(dir, 1000))
			tell(s, 1, 900)
			if x.restart {
				if err := s.Close(); err != nil {
					t.Fatal(err)
				}
				s = Open(small(dir, 1000))
				tell(s, max(x.from, 50)-49, max(x.from, 1)-1) // a replay that is identical so far
			}
			s.Cut(x.from)
			s.Cut(x.from + 5) // nothing is left to cut
			if last, _ := s.Now(); last != x.from-1 {
				t.Fatalf("cut at %d, told last is %d", x.from, last)
			}
			if got, want := heights(t, s, 0), expected(1, x.from-1); !slices.Equal(got, want) {
				t.Fatalf("%d records below the cut, want %d", len(got), len(want))
			}
			const top = 1200
			for h := x.from; h <= top; h++ {
				s.Applied(righted(h))
			}
			for range 2 {
				settle(t, s)
				got := heights(t, s, 0)
				if want := expected(1, x.from-1); len(got) != len(want)+int(top-x.from+1) || !slices.IsSorted(got) || s.Since() > 1 {
					t.Fatalf("%d records, want %d and %d, whole from %d", len(got), len(want), top-x.from+1, s.Since())
				}
				rs, _, err := s.After(x.from-1, 2000)
				if err != nil {
					t.Fatal(err)
				}
				for _, r := range rs {
					if r.Code != ledger.NotAllowed {
						t.Fatalf("record %d is still the wrong one", r.Height)
					}
				}
				for _, a := range []uint64{1, 3} {
					rs, err := s.Find(ByAccount(account(a)), 0, 1<<20)
					if err != nil {
						t.Fatal(err)
					}
					if i := slices.IndexFunc(rs, func(r Record) bool { return r.Height >= x.from && len(r.Entries) > 0 }); i >= 0 {
						t.Fatalf("by its account record %d is still the wrong one", rs[i].Height)
					}
				}
				for _, h := range []uint64{x.from, x.from + 1, top} {
					if r, ok := s.Request(righted(h).Request); !ok || r.Height != h {
						t.Errorf("by its request %d is not found: %v %v", h, r.Height, ok)
					}
				}
				if err := s.Close(); err != nil {
					t.Fatal(err)
				}
				s = Open(small(dir, 1000))
			}
			s.Close()
		})
	}
}

// A disk failure during the cut leaves no wrong record behind.
func TestCut_DiskRefuses(t *testing.T) {
	dir := t.TempDir()
	s := Open(small(dir, 1000))
	tell(s, 1, 900)
	settle(t, s)
	if err := os.Remove(filepath.Join(dir, "mark")); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(filepath.Join(dir, "mark"), 0o700); err != nil { // it cannot be written
		t.Fatal(err)
	}
	s.Cut(500)
	if logs, _ := filepath.Glob(filepath.Join(dir, "*.log")); len(logs) != 0 || s.Since() != 500 {
		t.Errorf("left are %q, whole from %d", logs, s.Since())
	}
	os.Remove(filepath.Join(dir, "mark"))
	s.Close()
}
