package journal

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func (m *member) remove(pattern string) {
	m.ok(os.Remove(must(filepath.Glob(filepath.Join(m.dir, pattern)))[0]))
}

func TestOnlyAnOpenJournalIsAWitness(t *testing.T) {
	m := newMember(t, running(t).cluster)
	m.wantWitnessErr(errNotOpen)
	m.onPut = func(name string, _ []byte) error {
		if strings.HasPrefix(name, openPrefix) {
			return errFull
		}
		return nil
	}
	m.want(errFull)
	m.wantWitnessErr(errNotOpen)
	m.onPut = nil
	m.want(nil)
	m.wantWitnessErr(nil)

	m.onPut = func(string, []byte) error { return errFull }
	m.tick(1000)
	m.want(errFull)
	m.wantWitnessErr(nil) // The node has signed nothing that the journal lacks.
	m.onPut = nil

	m.reload("")
	m.want(nil)
	m.wantWitnessErr(errNoJournal)
}

func TestReplacedJournalIsNoWitnessUntilItIsRepaired(t *testing.T) {
	m := running(t)
	m.advance(1000)
	damaged := m.copyJournal()
	m.replaceJournal(t.TempDir())
	m.tick(1000)
	for range 2 {
		m.want(errMissing)
		m.wantWitnessErr(errReplaced)
	}
	m.replaceJournal(damaged)
	m.remove(kindSnapshot + "-*")
	m.want(errNoRoot)
	m.wantWitnessErr(errGap)
	m.advance(rootMillis)
	m.wantWitnessErr(nil)
}

func TestLostOwnerIsWrittenAgain(t *testing.T) {
	m := running(t)
	m.remove(ownerName)
	m.onPut = func(name string, _ []byte) error {
		if name == ownerName {
			return errFull
		}
		return nil
	}
	m.advance(maxSnapshotMillis)
	m.wantWitnessErr(errUnowned)
	m.onPut = nil
	m.advance(retryMillis)
	m.wantWitnessErr(nil)
	m.wantWitness(m.state.Head)
}

func TestLostOpenMarkerIsReportedAndNeverWrittenAgain(t *testing.T) {
	m := running(t)
	m.remove(openPrefix + "*")
	m.remove(ownerName)
	for range 2 {
		m.advance(maxSnapshotMillis)
		m.wantWitnessErr(errReplaced)
		m.wantNoWitness(m.source(m.dir), "closed")
	}
	if _, err := os.Stat(filepath.Join(m.dir, ownerName)); err == nil {
		t.Error("the node claimed a location without its open marker")
	}

	// The remedy is to close the journal and set it up again.
	m.reload("")
	m.want(errNeedsBackup)
	m.reload(m.dir)
	m.want(errNeedsBackup)
	m.wantWitnessErr(nil)
	m.wantWitness(m.state.Head)
}

func TestClosureByAnotherProcessIsReported(t *testing.T) {
	m := running(t)
	m.ok(m.dest.put(t.Context(), closedPrefix+m.id, nil))
	m.advance(maxSnapshotMillis)
	m.wantWitnessErr(errClosed)
	m.wantNoWitness(m.source(m.dir), "closed")
	m.restart(m.cluster)
	m.want(nil)
	m.wantWitnessErr(nil)
}

func TestForeignOwnerIsReported(t *testing.T) {
	m := running(t)
	m.ok(m.dest.put(t.Context(), ownerName, []byte("another member")))
	m.advance(maxSnapshotMillis)
	m.wantWitnessErr(errForeign)
}

func TestGapIsReportedUntilASnapshotRepairsIt(t *testing.T) {
	for _, kind := range []string{kindSnapshot, kindPage} {
		m := running(t)
		for range 3 {
			m.advance(1000)
		}
		files := m.files(kind)
		m.ok(os.Remove(files[max(len(files)-2, 0)]))
		m.onPut = func(name string, _ []byte) error {
			if strings.HasPrefix(name, kindSnapshot) {
				return errFull
			}
			return nil
		}
		m.advance(maxSnapshotMillis)
		m.wantWitnessErr(errGap)
		m.onPut = nil
		m.advance(retryMillis)
		m.wantWitnessErr(nil)
		m.wantWitness(m.state.Head)
	}
}

func TestRoundThatOnlyPrunesAlsoRepairsAGap(t *testing.T) {
	m := running(t)
	m.onDelete = func(string) error { return errRefused }
	m.advance(maxSnapshotMillis)
	m.advance(1000)
	lost := m.end.name()
	m.advance(1000)
	m.remove(lost)
	m.advance(retryMillis)
	m.wantWitnessErr(nil)
	m.wantWitness(m.state.Head)
}

func TestListingThatEndsEarlyIsReported(t *testing.T) {
	m := running(t)
	for range 2 {
		m.advance(1000)
	}
	for _, first := range must(os.ReadDir(m.dir)) {
		m.hides = func(name string) bool { return name >= first.Name() }
		if _, sum, err := (reader{destination: m.dest, genesis: m.state.Genesis}).run(t.Context()); err == nil && sum.NoWitness == "" {
			t.Fatalf("the part before %s passed for a witness", first.Name())
		}
	}
	for _, first := range []string{kindPage, openPrefix} {
		m.hides = func(name string) bool { return name >= first }
		m.advance(maxSnapshotMillis)
		m.wantWitnessErr(errUnlisted)
		if written := len(m.files(kindSnapshot)) - 1; written > 0 {
			t.Fatalf("%d snapshots were written in vain", written)
		}
	}
	m.restart(m.cluster)
	m.want(errUnlisted)
	m.wantWitnessErr(errUnlisted)
}
