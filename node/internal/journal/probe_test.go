package journal

import (
	"errors"
	"strings"
	"testing"
	"time"
)

func TestProbeMeasuresTheRequestsBeforeASignature(t *testing.T) {
	m := running(t)
	var now time.Time
	writes := []time.Duration{time.Minute, 200 * time.Millisecond, 100 * time.Millisecond}
	m.onPut = func(string, []byte) error {
		now, writes = now.Add(writes[0]), writes[1:]
		return nil
	}
	m.onGet = func(string) { now = now.Add(30 * time.Millisecond) }
	got := must(m.dest.probe(t.Context(), func() time.Time { return now }))
	if want := (ProbeResult{Open: true, SigningDelay: 430 * time.Millisecond}); got != want || len(m.files("probe")) > 0 {
		t.Fatalf("got %+v, want %+v; %d test objects are left", got, want, len(m.files("probe")))
	}
}

func TestProbeSeparatesRefusedDeletions(t *testing.T) {
	m := running(t)
	m.onDelete = func(string) error { return errRefused }
	if got := must(m.dest.probe(t.Context(), time.Now)); !got.Open || !errors.Is(got.DeleteErr, errRefused) {
		t.Fatalf("got %+v", got)
	}
}

func TestProbeNeedsANewObjectToBeListed(t *testing.T) {
	m := running(t)
	m.hides = func(name string) bool { return strings.HasPrefix(name, "probe-") }
	if _, err := m.dest.probe(t.Context(), time.Now); !errors.Is(err, errUnlisted) || len(m.files("probe")) > 0 {
		t.Fatalf("got %v; %d test objects are left", err, len(m.files("probe")))
	}
}
