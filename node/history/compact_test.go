package history

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
)

// openManual returns a store that writes and compacts only when the test tells it to.
func openManual(t *testing.T, dir string) *Store {
	t.Helper()
	s := Open(small(dir, 8))
	s.once.Do(func() { close(s.stop) })
	<-s.done
	s.compactor.Wait()
	s.stop, s.cfg.withPrices = nil, 2
	t.Cleanup(func() { must(t, s.Close()) })
	return s
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// tellPrices records a price round at each log index, and a deposit to account 0 at every tenth.
func tellPrices(s *Store, from, to uint64) {
	for h := from; h <= to; h++ {
		r := Record{Height: h, Millis: h * 1000, Entries: []Entry{{Event: ledger.Event{Name: "price-report", Note: strings.Repeat("x", 400)}}}}
		if h%10 == 0 {
			r.Entries = append(r.Entries, Entry{Event: ledger.Event{Name: "credited", Account: account(0)}})
		}
		s.Applied(r)
		s.flush()
	}
}

func compactAll(t *testing.T, s *Store) {
	t.Helper()
	for old := s.compactable(); old != nil; old = s.compactable() {
		must(t, s.rewrite(old))
	}
}

func wantHistory(t *testing.T, s *Store, height uint64, deposits int, gaps ...Gap) {
	t.Helper()
	if rs, err := s.Find(ByAccount(account(0)), 0, 1000); err != nil || len(rs) != deposits {
		t.Errorf("%d deposits, want %d: %v", len(rs), deposits, err)
	}
	if got, err := s.Gaps(&ledger.State{Height: height, Millis: height * 1000}, account(0)); err != nil || !slices.Equal(got, gaps) {
		t.Errorf("the gaps are %v, want %v: %v", got, gaps, err)
	}
}

func TestPriceRoundsDoNotDisplaceDeposits(t *testing.T) {
	dir := t.TempDir()
	s := openManual(t, dir)
	for h := uint64(1); h < 400; h += 20 { // This is six times the size limit.
		tellPrices(s, h, h+19)
		compactAll(t, s)
	}
	wantHistory(t, s, 400, 40)
	must(t, s.Close())
	s = openManual(t, dir)
	wantHistory(t, s, 400, 40)
	through := s.CompactedThrough()
	if got := len(heights(t, s, through)); through < 370 || got < 8 || got != int(400-through) {
		t.Errorf("%d price rounds remain after log index %d", got, through)
	}
	s.Cut(205)
	tellPrices(s, 205, 220)
	wantHistory(t, s, 220, 22)
}

func TestCompactedSegmentsCountTowardTheLimit(t *testing.T) {
	s := openManual(t, t.TempDir())
	for h := uint64(1); h < 600; h++ {
		tell(s, h, h)
		s.flush()
		compactAll(t, s)
	}
	if len(s.segs) > 8 || s.Since() <= 1 {
		t.Errorf("%d full segments since log index %d", len(s.segs), s.Since())
	}
}

func TestAnInterruptedCompactionRepeatsNoRecord(t *testing.T) {
	dir := t.TempDir()
	s := openManual(t, dir)
	tellPrices(s, 1, 50)
	files := map[string][]byte{s.segs[0].indexPath(): nil, s.segs[1].path: nil}
	for name := range files {
		content, err := os.ReadFile(name)
		must(t, err)
		files[name] = content
	}
	compactAll(t, s)
	must(t, s.Close())
	for name, content := range files {
		must(t, os.WriteFile(name, content, 0o600))
	}
	wantHistory(t, openManual(t, dir), 50, 5)
}

func TestCompactionDoesNotRestoreCutRecords(t *testing.T) {
	s := openManual(t, t.TempDir())
	tellPrices(s, 1, 50)
	old := slices.Clone(s.segs[1:2])
	merged, err := create(t.TempDir(), cluster, old[0].from, old[0].prev)
	must(t, err)
	must(t, s.copyWithoutPrices(merged, old[0]))
	s.Cut(5)
	must(t, s.replace(old, merged))
	wantHistory(t, s, 4, 0)
}

func TestCompactionRunsBesideReadersAndTheWriter(t *testing.T) {
	cfg := small(t.TempDir(), 1000)
	cfg.withPrices = 2
	s := Open(cfg)
	defer func() { must(t, s.Close()) }()
	for h := uint64(1); s.CompactedThrough() < 100; h++ {
		if h > 5000 {
			t.Fatal("the segments are not compacted")
		}
		tellPrices(s, h, h)
		wantHistory(t, s, h, int(h/10))
	}
}

// A full disk can accept the header of a segment but none of its records, until the queue overflows.
func TestAnEmptySegmentDoesNotStallCompaction(t *testing.T) {
	s := openManual(t, t.TempDir())
	tellPrices(s, 1, 12)
	_, err := s.segment(queued{since: 15})
	must(t, err)
	tellPrices(s, 21, 60)
	for range len(s.segs) {
		if old := s.compactable(); old != nil {
			must(t, s.rewrite(old))
		}
	}
	if old := s.compactable(); old != nil {
		t.Errorf("the segment from log index %d is rewritten endlessly", old[0].from)
	}
	wantHistory(t, s, 60, 5, Gap{12_000, 21_000, 20})
}

// Releases up to 0.4.0 see a gap before a segment that does not name its predecessor.
func TestEarlierReleasesSeeNoGapAfterCompaction(t *testing.T) {
	dir := t.TempDir()
	s := openManual(t, dir)
	for h := uint64(1); h < 400; h += 20 {
		tellPrices(s, h, h+19)
		compactAll(t, s)
	}
	must(t, s.Close())
	s = openManual(t, dir)
	for i, g := range s.segs[1:] {
		if g.prev != s.segs[i].from {
			t.Errorf("segment %d follows segment %d, but names %d", g.from, s.segs[i].from, g.prev)
		}
	}
}

func TestAGapThatOnlyTheMarkClaimsIsIgnored(t *testing.T) {
	dir := t.TempDir()
	s := openManual(t, dir)
	tellPrices(s, 1, 50)
	compactAll(t, s)
	mark := encodeMark(50, s.segs[1].from) // An earlier release has taken a merge for a gap.
	must(t, errors.Join(s.Close(), os.WriteFile(s.markPath(), mark, 0o600)))
	wantHistory(t, openManual(t, dir), 50, 5)
}
