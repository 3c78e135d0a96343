package journal

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/archive"
	"github.com/coffer-network/coffer/node/internal/logarchive"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

func TestExportBeginsAtTheLastRoot(t *testing.T) {
	m := newMember(t, plantest.New(t))
	m.cluster.Log = plantest.Running(t).Log[:1]
	for i, grow := range []func(){
		func() {},
		func() { m.cluster = plantest.Running(t) },
		func() { m.cluster.Tick(rootMillis) },
		func() { m.tick(1000) },
		func() { m.cluster.Refresh() },
	} {
		grow()
		m.want(nil)
		sum, bundle := m.export(m.source(m.dir))
		if _, again := m.export(m.source(m.copyJournal())); !bytes.Equal(bundle, again) {
			t.Fatal("two exports differ")
		}
		state, headers, err := ReadExport(bytes.NewReader(bundle), m.state.Genesis)
		m.ok(err)
		if !slices.Equal(headers, m.headers[max(m.state.RootHeight, 1)-1:]) || sum.NoWitness != "" || sum.Term != 7 || sum.Index != 1000+state.Height {
			t.Fatalf("step %d: headers from %d, root at %d, term %d, index %d, %q", i, headers[0].Height, m.state.RootHeight, sum.Term, sum.Index, sum.NoWitness)
		}
		if state.QuenchApproval(state.Epoch()) != m.state.QuenchApproval(state.Epoch()) {
			t.Fatalf("step %d: the states differ", i)
		}
	}
}

func TestMissingOrDamagedPageIsNoWitness(t *testing.T) {
	m := running(t)
	for range 3 {
		m.advance(1000)
	}
	pages := m.files(kindPage)
	for i, page := range pages {
		o, _ := parseObject(filepath.Base(page))
		for _, damage := range []func(string) error{
			os.Remove,
			func(path string) error { return os.Truncate(path, 100) },
			func(path string) error { return os.WriteFile(path, must(os.ReadFile(pages[(i+1)%len(pages)])), 0o600) },
		} {
			dir := m.copyJournal()
			m.ok(damage(filepath.Join(dir, o.name())))
			if sum, _ := m.export(m.source(dir)); !strings.Contains(sum.NoWitness, "damaged") || sum.State.Height != o.first-1 {
				t.Fatalf("page from height %d: the journal ends at %d; no witness: %q", o.first, sum.State.Height, sum.NoWitness)
			}
		}
	}
}

func TestReadingSurvivesPruning(t *testing.T) {
	m := running(t)
	var pruned atomic.Bool
	m.onGet = func(name string) {
		if strings.HasPrefix(name, kindSnapshot) && !pruned.Swap(true) {
			m.advance(maxSnapshotMillis)
		}
	}
	_, sum, err := reader{destination: m.dest, genesis: m.state.Genesis}.run(t.Context())
	if err != nil || sum.NoWitness != "" || sum.State.Head != m.state.Head {
		t.Fatalf("%v; no witness: %q", err, sum.NoWitness)
	}
}

func TestExportRestoresTheArchives(t *testing.T) {
	c := plantest.RunningRollup(t)
	wallet := plantest.WalletOf(t, plantest.HolderSeed)
	c.Settle(c.Return(wallet, c.SupplyOnRollup(wallet)), ledger.OutcomePaid)
	m := newMember(t, c)
	m.want(nil)
	for range 3 {
		m.tick(ledger.ArchiveAfterMillis)
	}
	m.apply()
	m.routine.started = m.state.Millis
	// The segments come first from the replay, and then from their copies below a new snapshot.
	for i, millis := range []uint64{1000, maxSnapshotMillis} {
		m.advance(millis)
		m.ok(m.SnapshotErr())
		if copies := len(m.files("records")); m.state.Archive.Segments == 0 || (copies == 0) != (i == 0) {
			t.Fatalf("%d segments, %d copies", m.state.Archive.Segments, copies)
		}
		dir := t.TempDir()
		for range 2 {
			must(Export(t.Context(), m.source(m.dir), io.Discard, dir))
			records := archive.OpenForReplay(filepath.Join(dir, "archive"))
			records.Adopt(m.state.Archive)
			log := must(logarchive.Open(filepath.Join(dir, "log-archive"))).Status()
			if records.Missing() > 0 || log.Last != m.state.Height || log.First > m.state.RootHeight {
				t.Fatalf("%d segments are missing, and the log is %+v", records.Missing(), log)
			}
		}
	}
	m.ok(os.Truncate(m.files("records")[0], 10))
	if sum := must(Verify(t.Context(), m.source(m.dir), m.id)); sum.MissingRecords == "" || sum.NoWitness != "" {
		t.Fatalf("missing records: %q; no witness: %q", sum.MissingRecords, sum.NoWitness)
	}
}

func TestReadExportRejectsChanges(t *testing.T) {
	m := running(t)
	m.advance(1000)
	c, view, _ := m.Certified()
	base := must(m.newestSnapshot(c, view))
	var alone bytes.Buffer // Without pages, only the headers prove the head.
	m.ok(writeBundle(&alone, base, nil))
	_, withPages := m.export(m.source(m.dir))
	for head, bundle := range map[ledger.Hash][]byte{base.head(): alone.Bytes(), m.state.Head: withPages} {
		for i := 0; i < len(bundle); i += 31 {
			if _, _, err := ReadExport(bytes.NewReader(bundle[:i]), m.state.Genesis); err == nil {
				t.Fatalf("the first %d bytes were accepted", i)
			}
			changed := slices.Clone(bundle)
			changed[i] ^= 1
			if s, _, err := ReadExport(bytes.NewReader(changed), m.state.Genesis); err == nil && s.Head != head {
				t.Fatalf("a change of byte %d gave another head", i)
			}
		}
	}
	c.Signatures = c.Signatures[:2]
	var weak bytes.Buffer
	m.ok(writeBundle(&weak, base, m.recorder.Pages(base.state.Height, c, view)))
	if _, _, err := ReadExport(&weak, m.state.Genesis); err == nil {
		t.Fatal("a page without a quorum was accepted")
	}
}
