package history

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"testing"

	"github.com/coffer-network/coffer/ledger"
)

func TestGapsSurviveCompactionAndARestart(t *testing.T) {
	dir := t.TempDir()
	s := openManual(t, dir)
	joined, snapshot := Gap{0, 11_000, 10}, Gap{25_000, 41_000, 40}
	tellPrices(s, 11, 25)
	wantHistory(t, s, 40, 1, joined, Gap{25_000, 40_000, 40})
	s.Applied(Record{Height: 41, Millis: 41_000})
	wantHistory(t, s, 41, 1, joined, snapshot)
	tellPrices(s, 42, 75)
	compactAll(t, s)
	must(t, s.Close())
	snapshot.To = 42_000
	wantHistory(t, openManual(t, dir), 75, 4, joined, snapshot)
}

func TestRecordsThatTheDiskLostAreAGap(t *testing.T) {
	dir := t.TempDir()
	s := openManual(t, dir)
	tellPrices(s, 1, 3)
	path, size := s.segs[0].path, s.segs[0].size
	tellPrices(s, 4, 6)
	must(t, errors.Join(s.Close(), os.Truncate(path, size)))
	s = openManual(t, dir)
	tellPrices(s, 7, 10)
	wantHistory(t, s, 10, 1, Gap{3000, 7000, 6})
}

func TestDamageCostsOnlyItsOwnSegment(t *testing.T) {
	for _, i := range []int{2, 3} { // The latter is the newest.
		s := openManual(t, t.TempDir())
		tellPrices(s, 1, 32)
		bad := s.segs[i]
		bad.bad.Store(true)
		tellPrices(s, 33, 40)
		wantHistory(t, s, 40, 3, Gap{(bad.from - 1) * 1000, (bad.last + 1) * 1000, bad.last})
	}
}

func TestAReleasedMarkIsNoGap(t *testing.T) {
	dir := t.TempDir()
	s := openManual(t, dir)
	tellPrices(s, 1, 10)
	must(t, errors.Join(s.Close(), os.Remove(s.coveredPath()), os.WriteFile(s.markPath(), encodeMark(15, 1), 0o600)))
	wantHistory(t, openManual(t, dir), 15, 1)
}

func TestAFailedRotationHidesNoRecord(t *testing.T) {
	s := openManual(t, t.TempDir())
	tellPrices(s, 1, 12)
	obstacle := filepath.Join(s.cfg.Dir, fmt.Sprintf("%020d.log", 15))
	must(t, os.Mkdir(obstacle, 0o700))
	tellPrices(s, 15, 16)
	must(t, os.Remove(obstacle))
	tellPrices(s, 17, 20)
	wantHistory(t, s, 20, 2, Gap{12_000, 15_000, 14})
}

func TestAStatementFailsIfItsRecordsArePruned(t *testing.T) {
	s := openManual(t, t.TempDir())
	tellPrices(s, 1, 30)
	err := s.Statement(t.Context(), &ledger.State{Height: 30}, account(0), 0, func(step Step) bool {
		if step.Current {
			tellPrices(s, 31, 100)
		}
		return true
	})
	if !errors.Is(err, ErrUnavailable) {
		t.Errorf("got %v, want %v", err, ErrUnavailable)
	}
}

// After a rollback, release 0.4.0 would ignore any other format, and could see a gap where there is none.
func TestTheMarkKeepsItsReleasedFormat(t *testing.T) {
	s := openManual(t, t.TempDir())
	tellPrices(s, 1, 15)
	must(t, s.Close())
	want := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, 15), s.Since())
	want = binary.BigEndian.AppendUint32(want, crc32.Checksum(want, castagnoli))
	if got, err := os.ReadFile(s.markPath()); string(got) != string(want) {
		t.Errorf("the mark is %x, expected %x (%v)", got, want, err)
	}
}

// The process ends after it has written mark.covered, and before it writes the mark.
func TestACrashBetweenTheMarkFilesIsNoGap(t *testing.T) {
	dir := t.TempDir()
	s := openManual(t, dir)
	tellPrices(s, 1, 10)
	must(t, errors.Join(s.Close(), os.WriteFile(s.markPath(), encodeMark(13, 1), 0o600), os.WriteFile(s.coveredPath(), encodeMark(15, 10), 0o600)))
	s = openManual(t, dir)
	tellPrices(s, 14, 20)
	wantHistory(t, s, 20, 2)
}
