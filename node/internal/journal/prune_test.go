package journal

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var errRefused = errors.New("the object is locked")

func TestRefusedDeletionDoesNotRepeatTheSnapshot(t *testing.T) {
	m := running(t)
	for range 2 * maxRefusals {
		m.advance(1000)
	}
	refused := 0
	m.onDelete = func(string) error { refused++; return errRefused }
	m.advance(maxSnapshotMillis)
	before, perRound := m.files(kindSnapshot), refused
	if perRound > 2*maxRefusals+1 { // for the marks, the pages and one snapshot
		t.Errorf("one round tried %d deletions", perRound)
	}
	for range minSnapshotMillis/retryMillis - 1 {
		m.advance(retryMillis)
	}
	if after := m.files(kindSnapshot); !slices.Equal(before, after) || !errors.Is(m.SnapshotErr(), errRefused) {
		t.Fatalf("%d snapshots were added within an hour, and the error is %v", len(after)-len(before), m.SnapshotErr())
	}
	if rounds := refused / perRound; rounds != 4 {
		t.Errorf("%d rounds ran, want those after 0, 5, 15 and 35 minutes", rounds)
	}
	m.wantWitnessErr(nil)

	m.onDelete = nil
	m.advance(minSnapshotMillis)
	m.ok(m.SnapshotErr())
	if left := m.files(kindSnapshot); len(left) != 1 {
		t.Fatalf("%d snapshots are left", len(left))
	}
	m.wantWitness(m.state.Head)
}

func TestLockedObjectsDoNotProtectOthers(t *testing.T) {
	m := running(t)
	for range 2 * maxRefusals {
		m.advance(1000)
	}
	pages := m.files(kindPage)
	m.onDelete = func(name string) error {
		if strings.HasPrefix(name, kindMark) || name == filepath.Base(pages[0]) {
			return errRefused
		}
		return nil
	}
	m.advance(maxSnapshotMillis)
	if left := m.files(kindPage); len(left) != 2 || left[0] != pages[0] || len(m.files(kindSnapshot)) != 1 {
		t.Fatalf("%d pages and %d snapshots are left", len(left), len(m.files(kindSnapshot)))
	}
}

func TestPruningDoesNotRelyOnAVanishedSnapshot(t *testing.T) {
	m := running(t)
	m.onDelete = func(string) error { return errRefused }
	m.advance(maxSnapshotMillis)
	m.ok(os.Remove(filepath.Join(m.dir, m.routine.stored.name())))
	m.onDelete = nil
	m.advance(retryMillis)
	m.wantWitness(m.state.Head)
}

func TestBacklogIsPrunedInSeveralRounds(t *testing.T) {
	m := running(t)
	for range 5 {
		m.advance(1000)
	}
	old := slices.Concat(m.files(kindSnapshot), m.files(kindPage), m.files(kindMark))
	left := func() int {
		return len(slices.DeleteFunc(slices.Clone(old), func(path string) bool { _, err := os.Stat(path); return err != nil }))
	}
	m.dest.window = len(old)/2 + 1
	m.advance(maxSnapshotMillis)
	if m.ok(m.SnapshotErr()); left() != len(old)-m.dest.window {
		t.Fatalf("the first round left %d of %d objects", left(), len(old))
	}
	m.advance(retryMillis)
	if left() != 0 {
		t.Fatalf("the second round left %d objects", left())
	}
	m.wantWitness(m.state.Head)
}
