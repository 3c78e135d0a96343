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
	"github.com/coffer-network/coffer/node/internal/datadir"
	"github.com/coffer-network/coffer/node/internal/datadir/datadirtest"
	"github.com/coffer-network/coffer/node/internal/recovery"
	"github.com/coffer-network/coffer/node/plan/plantest"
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
	outs, errs := r.recover(nil, 0, 1, 2, 3)
	noError(t, errs[:]...)
	n, err := Open(testConfig(r.dirs[1]), r.genesis, []byte("p"), slog.New(slog.DiscardHandler))
	noError(t, err)
	if !n.View().Params.EIP712 {
		t.Errorf("node-2 runs on a forged state, although its journal has the true state of the same head; witnesses: %s", witnessesOf(outs[1].Plan))
	}
	noError(t, n.Close())
}

// The only surviving disk has a snapshot that is newer than the other members' journals.
func TestRecoverAged_SurvivorOffersItsJournalToo(t *testing.T) {
	t.Parallel()
	for _, diskSurvives := range []bool{false, true} {
		r := newRuin(t)
		r.journals(1, 2)
		r.Tick(1000)
		r.journals(0)
		if diskSurvives {
			r.snapshots(0, func(*ledger.State) {})
		}
		if _, errs := r.recover(nil, 0, 1, 2); errs[0] != nil {
			t.Errorf("disk survives: %v: %v", diskSurvives, errs[0])
		}
	}
}

// Three journals are old copies. The fourth member has a disk and a journal with a newer certified payout.
func TestRecoverAged_NewerCertifiedHistoryIsNotDropped(t *testing.T) {
	t.Parallel()
	c, b := paying(t)
	r := ruinOf(t, c)
	whole := r.Log
	r.Log = running(t).Log
	r.journals(1, 2, 3)
	r.Log = whole
	r.journals(0)
	r.snapshots(0, func(*ledger.State) {})
	if outs, errs := r.recover(nil, 0, 1, 2, 3); errs[0] == nil && outs[0].Plan.Height < r.State.Height {
		t.Errorf("complete at height %d, although the journal of node-1 certifies height %d with batch %d", outs[0].Plan.Height, r.State.Height, b.ID)
	}
}

// The disaster interrupts a refresh, and one member is restored after the recovery.
func TestRecoverAged_AbsentMemberIsRestoredAfterASkippedEpoch(t *testing.T) {
	t.Parallel()
	r := newRuin(t)
	p := ledger.Proposal{Kind: ledger.ProposeRefresh, Text: "routine", Seats: &ledger.Seats{Row: r.State.Epoch().Row()}}
	r.Some(3, ledger.KindVote, ledger.Vote{Hash: p.Hash(), Yes: true, Proposal: &p})
	r.Tick(2000)
	r.journals(0, 1, 2)
	step := r.wantRecovered(nil, 0, 1, 2).Epoch - r.State.Epoch().Number

	old, backup := datadirtest.NewOperators(t, false).Dirs[0], filepath.Join(t.TempDir(), "backup") // A ruin has no real shares.
	to, by := datadirtest.CheapPassphrase(t, "backup")
	noError(t, testConfig(old).Save())
	h, err := Backup(old, backup, []byte("p"), to)
	noError(t, err)
	_, err = Restore(backup, RestoreOptions{Dir: t.TempDir(), Passphrase: []byte("p"), Witnesses: []Witness{{From: "node-1", Cluster: h.Name, Epoch: h.Epoch + step}}}, by)
	noError(t, err)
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
	r.wantRecovered(func(_ int, o *RecoveryOptions) { o.Wait /= 6 }, 0, 1, 2)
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
		if _, errs := r.recover(nil, 0, 1, 2, 3); errs[3] != nil {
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
