package failedsets

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/coffer-network/coffer/internal/signrules"
)

var abx = ID{Key: "ecdsa-1", Epoch: 1, Try: 1, Members: []string{"a", "b", "x"}}

func open(t *testing.T, dir string) *Log {
	t.Helper()
	l, err := Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// fail records n sessions of abx that ran at the same time, in the given minute.
func fail(t *testing.T, l *Log, minute, n int, abandoned bool) {
	t.Helper()
	begun := time.Unix(1e9, 0).Add(time.Duration(minute) * time.Minute)
	for range n {
		if _, err := l.Add(Failure{ID: abx, Abandoned: abandoned, Begun: begun, Ended: begun.Add(time.Second)}); err != nil {
			t.Fatal(err)
		}
	}
}

func want(t *testing.T, l *Log, id ID, standing signrules.Standing) {
	t.Helper()
	if got := l.Standing(id); got != standing {
		t.Errorf("%v is %s, want %s", id, got, standing)
	}
}

func TestRejectionsAreCountedAcrossRestarts(t *testing.T) {
	dir := t.TempDir()
	for i, standing := range []signrules.Standing{signrules.Avoided, signrules.Avoided, signrules.Refused} {
		fail(t, open(t, dir), i, 1, false)
		want(t, open(t, dir), abx, standing)
	}
	l := open(t, dir)
	want(t, l, ID{"ecdsa-1", 1, 1, []string{"x", "a", "b"}}, signrules.Refused)
	want(t, l, ID{"ecdsa-1", 1, 1, []string{"a", "b", "c"}}, signrules.Trusted)
	want(t, l, ID{"ecdsa-1", 2, 1, abx.Members}, signrules.Trusted) // after a refresh
}

func TestRepeatedSilenceIsRefused(t *testing.T) {
	l := open(t, t.TempDir())
	for i, standing := range []signrules.Standing{signrules.Trusted, signrules.Trusted, signrules.Avoided, signrules.Avoided, signrules.Avoided, signrules.Refused} {
		fail(t, l, i, 1, true)
		want(t, l, abx, standing)
	}
}

func TestOneCrashHasNoConsequence(t *testing.T) {
	l := open(t, t.TempDir())
	fail(t, l, 0, maxAbandoned, true)
	want(t, l, abx, signrules.Trusted)
	fail(t, l, 1, 1, true) // running many sessions at once gains an attacker nothing more
	want(t, l, abx, signrules.Refused)
}

func TestClearReachesARunningNode(t *testing.T) {
	dir := t.TempDir()
	running := open(t, dir)
	fail(t, running, 0, 3, false)
	aside, err := open(t, dir).Clear(time.Now())
	if _, statErr := os.Stat(aside); err != nil || statErr != nil {
		t.Fatal(err, statErr)
	}
	want(t, running, abx, signrules.Trusted)
	fail(t, running, 1, 1, false)
	want(t, running, abx, signrules.Avoided)
}

func TestTornLineHidesNoOtherFailure(t *testing.T) {
	dir := t.TempDir()
	fail(t, open(t, dir), 0, 3, false)
	info, err := os.Stat(filepath.Join(dir, File))
	if err == nil {
		err = os.Truncate(filepath.Join(dir, File), info.Size()-10)
	}
	if err != nil {
		t.Fatal(err)
	}
	want(t, open(t, dir), abx, signrules.Avoided)
	fail(t, open(t, dir), 1, 1, false)
	want(t, open(t, dir), abx, signrules.Refused)
}

func TestFailuresCountIfTheDiskFails(t *testing.T) {
	l := open(t, filepath.Join(t.TempDir(), "missing"))
	for range rejectionsToRefuse {
		if _, err := l.Add(Failure{ID: abx}); err == nil {
			t.Error("no error for a failure that was not written")
		}
	}
	want(t, l, abx, signrules.Refused)
}
