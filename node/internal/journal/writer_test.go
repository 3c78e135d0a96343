package journal

import (
	"context"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/coffer-network/coffer/node/plan/plantest"
)

func TestRunReleasesWaitingSigners(t *testing.T) {
	m := newMember(t, plantest.Running(t))
	m.apply()
	if m.maySign() {
		t.Fatal("a plan may be signed before the journal has it")
	}
	ctx, cancel := context.WithCancel(t.Context())
	var run sync.WaitGroup
	run.Go(func() { m.Run(ctx, m.dir, "") })
	m.ok(m.Wait(ctx, m.state.Height))
	cancel()
	run.Wait()
	m.wantWitness(m.state.Head)
	if m.maySign() {
		t.Fatal("a plan may be signed while the settings change")
	}
}

func TestFlushWaitsOnlyForAWorkingJournal(t *testing.T) {
	flush := func(change func(*member)) *member {
		m := running(t)
		m.tick(1000)
		m.apply()
		change(m)
		ctx, cancel := context.WithCancel(t.Context())
		var run sync.WaitGroup
		run.Go(func() { m.Run(ctx, m.location, "") })
		m.Flush(ctx, m.state.Height)
		cancel()
		run.Wait()
		return m
	}
	m := flush(func(*member) {})
	m.wantWitness(m.state.Head)

	// The test hangs if these wait.
	flush(func(m *member) { m.onPut = func(string, []byte) error { return errFull } })
	flush(func(m *member) { m.location = "" })
}

// Writes fail at random, and take effect much later, while the node restarts and skips entries.
func TestJournalCoversEverySignature(t *testing.T) {
	for seed := range uint64(3) {
		m, random := running(t), rand.New(rand.NewPCG(seed, 0))
		var late []func()
		m.onPut = func(name string, content []byte) error {
			if random.IntN(5) > 0 {
				return nil
			}
			late = append(late, func() { m.ok(os.WriteFile(filepath.Join(m.dir, name), content, 0o600)) })
			return errFull
		}
		signed, signatures := m.state.Height, 0
		for step := range 40 {
			m.tick([]uint64{1000, 1000, rootMillis, minSnapshotMillis}[random.IntN(4)])
			switch random.IntN(8) {
			case 0:
				m.restart(m.cluster)
			case 1:
				m.apply()
				m.recorder.Forget(m.state.Height)
			}
			if m.trySigning() == nil {
				signed, signatures = m.state.Height, signatures+1
			}
			m.routine.wait()
			if len(late) > 0 {
				late[random.IntN(len(late))]()
			}
			if sum, _ := m.export(m.source(m.dir)); sum.NoWitness != "" || sum.State.Height < signed {
				t.Fatalf("seed %d, step %d: signed height %d, journal at %d; no witness: %q", seed, step, signed, sum.State.Height, sum.NoWitness)
			}
		}
		if signatures < 5 {
			t.Fatalf("seed %d: only %d signatures", seed, signatures)
		}
	}
}

func TestRecoveryReplacesALongerHistory(t *testing.T) {
	m := running(t)
	for range 20 {
		m.advance(5000)
	}
	old := m.state
	m.restart(plantest.Running(t)) // Until its time passes the journal's, this is a lagging node.
	m.want(errNoRoot)
	m.wantWitness(old.Head)
	m.advance(5 * rootMillis)
	m.advance(1000)
	if m.state.Height >= old.Height {
		t.Fatal("the new history is not shorter")
	}
	m.wantWitness(m.state.Head)
}

func TestEmptiedDestinationStopsSigning(t *testing.T) {
	m := running(t)
	mounted := m.copyJournal()
	m.replaceJournal(t.TempDir())
	m.tick(rootMillis)
	m.want(errMissing)
	m.restart(m.cluster)
	m.want(errMissing)
	m.replaceJournal(mounted)
	m.want(nil)
	m.wantWitness(m.state.Head)
}

func TestOlderCopyIsRepairedBeforeSigning(t *testing.T) {
	m := running(t)
	older := m.copyJournal()
	m.advance(1000)
	m.replaceJournal(older)
	m.tick(1000)
	m.want(errMissing)
	m.want(errNoRoot)
	m.advance(rootMillis)
	m.wantWitness(m.state.Head)
}

func TestForeignJournalIsRefused(t *testing.T) {
	owner := running(t)
	for _, change := range []func(*Config){func(c *Config) { c.Member[0]++ }, func(c *Config) { c.Cluster[0]++ }} {
		m := newMember(t, owner.cluster)
		change(&m.cfg)
		m.reload(owner.dir)
		m.want(errForeign)
	}
	owner.wantWitness(owner.state.Head)
}

func TestPruningNeedsAVerifiedSnapshot(t *testing.T) {
	m := running(t)
	m.advance(1000)
	first := m.files(kindPage)[0]
	m.onPut = func(name string, content []byte) error {
		if strings.HasPrefix(name, kindSnapshot) {
			content[len(content)/2]++
		}
		return nil
	}
	m.advance(maxSnapshotMillis)
	if m.SnapshotErr() == nil {
		t.Fatal("the damaged snapshot was not reported")
	}
	m.wantWitness(m.state.Head)
	m.onPut = nil
	m.advance(retryMillis)
	m.ok(m.SnapshotErr())
	if len(m.files(kindSnapshot)) != 1 || slices.Contains(m.files(kindPage), first) {
		t.Fatal("the journal was not pruned")
	}
	m.wantWitness(m.state.Head)
}

func TestRoutineSnapshotDoesNotDelaySigning(t *testing.T) {
	m := running(t)
	begun, release := make(chan struct{}), make(chan struct{})
	defer close(release)
	m.onPut = func(name string, _ []byte) error {
		if strings.HasPrefix(name, kindSnapshot) {
			close(begun)
			<-release
		}
		return nil
	}
	m.tick(maxSnapshotMillis)
	m.ok(m.trySigning())
	<-begun
	m.tick(maxSnapshotMillis)
	m.ok(m.trySigning())
	m.wantWitness(m.state.Head)
}

func TestSnapshotSchedule(t *testing.T) {
	for wait, r := range map[uint64]routine{
		maxSnapshotMillis: {snapshotBytes: 10, logBytes: 10},
		minSnapshotMillis: {snapshotBytes: 10, logBytes: 11},
		retryMillis:       {retryAfter: retryMillis},
	} {
		if r.due(wait-1) || !r.due(wait) {
			t.Errorf("%+v does not become due after %d ms", r, wait)
		}
	}
}
