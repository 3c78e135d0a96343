package node

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/consensus/raftlog"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/node/recovery"
)

// inRaftDir opens member i's Raft directory with a ledger at genesis.
func (r *ruin) inRaftDir(i int, f func(consensus.Config, *app)) {
	r.stopped(i, func(n *recovery.StoppedNode) {
		dir := filepath.Join(r.dirs[i], "raft")
		a, err := newApp(r.genesis, newVerifier(0, prometheus.NewRegistry()))
		noError(r.t, err, os.MkdirAll(dir, 0o700))
		log, err := raftlog.Open(filepath.Join(dir, "log"))
		noError(r.t, err)
		f(consensus.Config{
			Self: idOf(r.keys[i]), Cluster: a.state.Cluster, Dir: dir, App: a, Log: log, Promises: n.Keys,
			Mark: datadir.RaftMarks{Keys: n.Keys}, Logger: slog.New(slog.DiscardHandler), Address: raftAddress,
		}, a)
		noError(r.t, log.Close())
	})
}

// snapshots gives member i a snapshot at the end of the log, with the true headers and a state that alter may change.
func (r *ruin) snapshots(i int, alter func(*ledger.State)) {
	last := len(r.Log) - 1
	r.term = 1 << 32 // Begin, which writes the snapshot, advances the term.
	r.holds(i, 0, r.Log[:last]...)
	var file bytes.Buffer
	r.inRaftDir(i, func(cfg consensus.Config, _ *app) {
		_, err := consensus.Export(cfg, nil, &file)
		noError(r.t, err)
	})
	noError(r.t, os.RemoveAll(filepath.Join(r.dirs[i], "raft")))
	r.inRaftDir(i, func(cfg consensus.Config, a *app) {
		p, err := consensus.Replay(cfg, &file, nil)
		noError(r.t, err)
		defer p.Close()
		header := a.state.Execute(r.Log[last]).Header
		alter(a.state)
		a.publish()
		_, err = p.Begin(header, ledger.Certificate{})
		noError(r.t, err)
	})
}

// A faulty leader has sent a false snapshot to a lagging member, which has stored it as unproven.
func TestRecoverAged_UnprovenSnapshotVerifiesNothing(t *testing.T) {
	t.Parallel()
	r := newRuin(t)
	r.promises(0, r.State)
	r.Tick(1000)
	r.journals(1, 2)
	r.snapshots(3, func(s *ledger.State) { s.Params.EIP712 = false })
	file, err := os.ReadFile(r.files(3)[0])
	noError(t, err)
	r.inRaftDir(0, func(cfg consensus.Config, _ *app) { // Replay installs a snapshot as a follower does.
		p, err := consensus.Replay(cfg, bytes.NewReader(file), nil)
		noError(t, err)
		p.Close()
	})
	_ = r.wantUnchanged(nil, "only 1 members can verify its snapshot")
	if err := r.sign(0, &step{files: r.files(0, 1, 2, 3), history: "node-4"}); !errors.Is(err, recovery.ErrUnseen) {
		t.Errorf("manual recovery: %v", err)
	}
}

// The only surviving disk has a snapshot that is newer than the other members' journals.
func TestRecoverAged_SurvivorOffersItsJournal(t *testing.T) {
	t.Parallel()
	r := newRuin(t)
	r.journals(1, 2)
	r.Tick(1000)
	r.snapshots(0, func(*ledger.State) {})
	r.journals(0)
	r.wantRecovered(nil, 0, 1, 2)
}

// Three journals are old copies. The fourth member has a disk and a journal with a newer certified payout.
func TestRecoverAged_NewerCertifiedHistoryIsNotDropped(t *testing.T) {
	t.Parallel()
	c, _ := paying(t)
	r := ruinOf(t, c)
	whole := r.Log
	r.Log = whole[:len(running(t).Log)]
	r.journals(1, 2, 3)
	r.Log = whole
	r.snapshots(0, func(*ledger.State) {})
	r.journals(0)
	r.wantRecovered(nil, 0, 1, 2, 3)
}

// node-3 has finished a recovery, but has not started before the second disaster.
func TestRecoverAged_UnstartedNodeJoinsASecondManualRecovery(t *testing.T) {
	t.Parallel()
	r := newRuin(t)
	r.journals(0, 1, 2, 3)
	_, errs := r.recover(nil, 0, 1, 2, 3)
	noError(t, errors.Join(errs[:]...), r.start(0), r.start(1))
	s := &step{files: r.files(0, 1, 2)}
	noError(t, r.sign(0, s), r.sign(1, s), r.sign(2, s))
}

// A surviving disk has a damaged snapshot, beside an intact journal.
func TestRecoverAged_DamagedSnapshotBesideAJournal(t *testing.T) {
	t.Parallel()
	r := newRuin(t)
	r.journals(0, 1, 2)
	r.snapshots(0, func(*ledger.State) {})
	files, err := filepath.Glob(filepath.Join(r.dirs[0], "raft", "snapshots", "*"))
	noError(t, err)
	b, err := os.ReadFile(files[0])
	b[len(b)-100] ^= 1
	noError(t, err, os.WriteFile(files[0], b, 0o600))
	r.wantRecovered(func(_ int, o *recovery.Options) { o.Wait /= 6 }, 0, 1, 2)
}

func TestRecoverAged_SecondDisaster(t *testing.T) {
	t.Parallel()
	for _, survivors := range []int{1, 2} {
		r := newRuin(t)
		r.Tick(90_000)
		r.journals(0, 1, 2, 3)
		restored := t.TempDir()
		for i := survivors; i < 4; i++ {
			copied := filepath.Join(restored, fmt.Sprint(i))
			noError(t, os.CopyFS(copied, os.DirFS(r.dirs[i])), filepath.WalkDir(copied, func(path string, d os.DirEntry, _ error) error {
				return os.Chmod(path, map[bool]os.FileMode{true: 0o700, false: 0o600}[d.IsDir()])
			}))
		}
		r.wantRecovered(nil, 0, 1, 2, 3)
		for i := survivors; i < 4; i++ {
			r.dirs[i] = filepath.Join(restored, fmt.Sprint(i))
		}
		members := map[int][]int{1: {1, 2, 3}, 2: {0, 1, 2, 3}}[survivors] // Nobody can verify a single survivor.
		if _, errs := r.recover(nil, members...); errs[3] != nil {
			t.Errorf("%d survivors: %v", survivors, errs[3])
		}
	}
}

func TestRecoverAged_ManualFromJournalsOfOlderVersions(t *testing.T) {
	t.Parallel()
	for _, change := range []func(*ledger.Genesis){
		func(g *ledger.Genesis) { g.Version = 1 },
		func(g *ledger.Genesis) { g.Version = 4 },
	} {
		r := ruinOf(t, running(t, change))
		r.Tick(150_000)
		r.journals(0, 1)
		s := &step{files: r.files(0, 1, 2)}
		noError(t, r.sign(0, s), r.sign(1, s), r.sign(2, s))
		r.begin(s, 0, 2)
		noError(t, r.start(2))
	}
}

func TestRecoverAged_AfterAnActivation(t *testing.T) {
	t.Parallel()
	for _, change := range []func(*plantest.Cluster){(*plantest.Cluster).Refresh, (*plantest.Cluster).Rekey} {
		c := plantest.Running(t)
		c.Tick(90_000)
		change(c)
		r := ruinOf(t, clusterOf(c))
		r.journals(0, 1, 2)
		r.wantRecovered(nil, 0, 1, 2)
	}
}

func TestRecoverAged_ChainWarningsHideEndpointKeys(t *testing.T) {
	cfg := testConfig(t.TempDir())
	for i := range cfg.Chains {
		cfg.Chains[i].URL += "/v2/marker0123456789?key=marker9876543210"
	}
	if warnings, err := checkChains(t.Context(), cfg, running(t).State); strings.Contains(fmt.Sprint(warnings, err), "marker") {
		t.Error("a warning quotes the endpoint's key")
	}
}
