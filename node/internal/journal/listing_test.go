package journal

import (
	"os"
	"strings"
	"testing"
)

// The listing begins with more old pages than fit into its window twice.
func TestUnprunedJournalStaysUsable(t *testing.T) {
	const window = 100
	m := running(t)
	m.advance(1000)
	m.onList = func(visit func(string) error) error {
		for i := range uint64(10 * window) {
			if err := visit(object{kind: kindPage, series: m.end.series, first: 1, last: 1, millis: i}.name()); err != nil {
				return err
			}
		}
		return nil
	}
	m.dest.window = window
	l := must(m.dest.list(t.Context()))
	if cap(l.pages) > 4*window || l.end().head != m.state.Head || !must(m.dest.reaches(t.Context(), l, m.end)) {
		t.Fatalf("the listing has room for %d pages, and ends at height %d", cap(l.pages), l.end().last)
	}
	m.wantWitnessAt(m.dest)
}

func TestLogLongerThanTheWindowIsReadInBatches(t *testing.T) {
	m := running(t)
	for range 7 {
		m.advance(1000)
	}
	d, pages := m.dest, m.files(kindPage)
	for d.window = 1; d.window <= len(pages); d.window++ {
		m.wantWitnessAt(d)
		if !must(d.reaches(t.Context(), must(d.list(t.Context())), m.end)) {
			t.Fatalf("with a window of %d, the journal seems to have a gap", d.window)
		}
	}

	// Pages that are written during the reading lie beyond the listed end.
	d.window = 2
	l, head := must(d.list(t.Context())), m.state.Head
	m.advance(1000)
	r := reader{destination: d, genesis: m.state.Genesis}
	if _, sum, err := r.readListed(t.Context(), l); err != nil || sum.State.Head != head {
		t.Fatalf("the replay did not stop at the listed end: %v", err)
	}

	for _, lost := range []string{m.files(kindPage)[len(pages)], pages[len(pages)-5]} {
		m.ok(os.Remove(lost))
		_, sum, err := r.run(t.Context())
		if m.ok(err); !strings.Contains(sum.NoWitness, "damaged") || must(d.reaches(t.Context(), must(d.list(t.Context())), m.end)) {
			t.Fatalf("a lost page went unnoticed; no witness: %q", sum.NoWitness)
		}
	}
}

func TestSnapshotBeginsASeriesWhereAPageEndsAnother(t *testing.T) {
	for _, series := range [][2]string{{"a", "b"}, {"b", "a"}} {
		page := object{kind: kindPage, series: series[0], first: 5, last: 9, millis: 100}
		snapshot := object{kind: kindSnapshot, series: series[1], first: 9, last: 9, millis: 100}
		if end := (listing{pages: []object{page}, snapshots: []object{snapshot}}).end(); end != snapshot {
			t.Errorf("the journal ends with %s", end.name())
		}
	}
}
