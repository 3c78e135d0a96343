package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/datadir/datadirtest"
	"github.com/coffer-network/coffer/node/internal/archive"
	"github.com/coffer-network/coffer/node/internal/journal"
	"github.com/coffer-network/coffer/node/internal/logarchive"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/node/recovery"
)

// certifiedLog presents a ruin's log to a journal's writer.
type certifiedLog struct {
	*ruin
	state   *ledger.State
	headers []ledger.Header
}

func (l *certifiedLog) Certified() (ledger.Certificate, *ledger.State, bool) {
	s := l.state
	c := ledger.Certificate{Approval: ledger.Approval{
		Cluster: s.Cluster, Epoch: s.Epoch().Number, Height: s.Height, Head: s.Head, RootHeight: s.RootHeight, Root: s.Root, Members: s.Epoch().MembersHash(),
	}}
	for _, key := range l.keys[:3] {
		c.Signatures = append(c.Signatures, ledger.SignApproval(key, c.Approval))
	}
	return c, s.Frozen(), true
}

func (l *certifiedLog) Header(height uint64) (ledger.Header, error) { return l.headers[height-1], nil }
func (l *certifiedLog) RaftPosition() (term, index uint64)          { return l.term, l.state.Height }
func (l *certifiedLog) CanBackUp() bool                             { return true }

// journals gives each of the members a journal of the current log.
func (r *ruin) journals(members ...int) {
	for _, i := range members {
		cfg, quiet := testConfig(r.dirs[i]), slog.New(slog.DiscardHandler)
		cfg.BackupTo.Journal = r.t.TempDir()
		state, err := ledger.NewState(r.genesis)
		noError(r.t, err, cfg.Save())
		r.stopped(i, func(n *recovery.StoppedNode) {
			l := &certifiedLog{ruin: r, state: state}
			w := journal.NewWriter(journal.Config{
				Node: l, Cluster: state.Cluster, Member: idOf(r.keys[i]), Keys: n.Keys, Log: quiet,
				Records: archive.Open(r.t.TempDir(), quiet, func() {}), Metrics: prometheus.NewRegistry(),
			})
			for _, command := range r.Log {
				epoch := state.Epoch().Number
				l.headers = append(l.headers, state.Execute(command).Header)
				w.Applied(logarchive.Entry{Header: l.headers[len(l.headers)-1], Command: command}, epoch)
			}
			ctx, cancel := context.WithTimeout(r.t.Context(), time.Minute)
			var running sync.WaitGroup
			running.Go(func() { w.Run(ctx, cfg.BackupTo.Journal, "") })
			err := w.Wait(ctx, state.Height)
			cancel()
			running.Wait()
			noError(r.t, err)
		})
	}
}

var portsTried atomic.Int32

// unusedAddr returns an address below the ephemeral ports, which parallel tests could take before it is bound.
func unusedAddr() string {
	for {
		port := 10_000 + (os.Getpid()*100+int(portsTried.Add(1)))%10_000
		if l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port)); err == nil && l.Close() == nil {
			return fmt.Sprint("/ip4/127.0.0.1/tcp/", port)
		}
	}
}

// recover runs the command of the given members at new addresses, and without the others.
func (r *ruin) recover(change func(i int, o *recovery.Options), members ...int) (outs [4]recovery.Outcome, errs [4]error) {
	shared := recovery.Options{Peers: map[string]string{}, Wait: 3 * time.Minute, Confirm: func(recovery.Plan) error { return nil }}
	for i, m := range r.genesis.Epoch.Members {
		if shared.Peers[m.Name] = unusedAddr(); !slices.Contains(members, i) {
			shared.Without = append(shared.Without, m.Name)
		}
	}
	var commands sync.WaitGroup
	for _, i := range members {
		o := shared
		if o.Listen = o.Peers[r.genesis.Epoch.Members[i].Name]; change != nil {
			change(i, &o)
		}
		commands.Go(func() { outs[i], errs[i] = Recover(r.t.Context(), r.dirs[i], []byte("p"), o) })
	}
	commands.Wait()
	return outs, errs
}

// wantRecovered recovers the members, and checks that they start from the end of the ruin's log.
func (r *ruin) wantRecovered(change func(int, *recovery.Options), members ...int) recovery.Plan {
	r.t.Helper()
	outs, errs := r.recover(change, members...)
	noError(r.t, errs[:]...)
	first := outs[members[0]]
	for _, i := range members {
		v := r.startsFrom(i)
		if v.Head != first.Head || v.Height != r.State.Height+1 || v.Quenched != nil || !v.AwaitsRefresh() || outs[i].Plan.Code != first.Plan.Code {
			r.t.Errorf("member %d starts at height %d after %+v, but the log had height %d", i, v.Height, outs[i], r.State.Height)
		}
	}
	return first.Plan
}

// wantUnchanged checks that all four commands fail, the first with the given text, and that no node has signed.
func (r *ruin) wantUnchanged(change func(int, *recovery.Options), text string) error {
	r.t.Helper()
	_, errs := r.recover(change, 0, 1, 2, 3)
	if errs[0] == nil || !strings.Contains(errs[0].Error(), text) {
		r.t.Errorf("got %v, want an error with %q", errs[0], text)
	}
	for i := range r.dirs {
		r.stopped(i, func(n *recovery.StoppedNode) {
			if note, err := recovery.ReadQuenchNote(n.Keys); errs[i] == nil || err != nil || note.Signed != nil {
				r.t.Errorf("member %d: error %v, note %+v (%v)", i, errs[i], note, err)
			}
		})
	}
	return errs[0]
}

func witnessesOf(p recovery.Plan) string {
	var kinds []string
	for _, m := range p.Participants {
		kinds = append(kinds, m.Witness)
	}
	return strings.Join(kinds, ",")
}

func TestRecoverAllDisksFromTheNewestJournal(t *testing.T) {
	t.Parallel()
	r := newRuin(t)
	r.journals(0)
	r.Tick(90_000)
	r.journals(1, 3)
	r.Tick(1000)
	r.journals(2)
	if p := r.wantRecovered(nil, 0, 1, 2, 3); p.Of != "node-3" || witnessesOf(p) != "journal,journal,journal,journal" || len(p.Warnings) != 2 {
		t.Errorf("plan %+v", p)
	}
	if cfg, err := config.Load(r.dirs[0]); err != nil || len(cfg.Peers) != 3 || cfg.Listen == testConfig("").Listen {
		t.Errorf("the new addresses were not saved: %v, %v", cfg.Peers, err)
	}
}

func TestRecoverKeepsWhatOnlyDisksHave(t *testing.T) {
	t.Parallel()
	r := newRuin(t)
	r.journals(0, 2)
	for range 70 { // The journals fall behind.
		r.Tick(1000)
	}
	r.forks(0)
	r.forks(1)
	if p := r.wantRecovered(nil, 0, 1, 2, 3); witnessesOf(p) != "disk,disk,journal," {
		t.Errorf("plan %+v", p)
	}
}

// A dishonest member offers the longest history, which branches off before the last certified entries.
func TestRecoverPassesOverALongerFork(t *testing.T) {
	t.Parallel()
	r := newRuin(t)
	r.forks(3, slices.Repeat([][]byte{[]byte("filler")}, 100)...)
	r.Tick(1000)
	r.journals(0)
	r.Tick(1000)
	r.journals(1)
	r.forks(2)
	if p := r.wantRecovered(nil, 0, 1, 2, 3); witnessesOf(p) != "journal,journal,disk," {
		t.Errorf("plan %+v", p)
	}
}

func TestRecoverWithTooFewWitnessesLeavesTheManualRecovery(t *testing.T) {
	t.Parallel()
	r := newRuin(t)
	r.forks(0)
	r.journals(1)
	r.Tick(90_000)
	r.journals(2)
	err := r.wantUnchanged(func(i int, o *recovery.Options) { o.SignedWithoutJournal = i == 2 }, "node-3 is not a witness: it may have signed without")
	if !errors.Is(err, recovery.ErrIncomplete) || !strings.Contains(err.Error(), "node-4 is not a witness: its log was lost, and it has no journal") {
		t.Error(err)
	}
	s := &step{files: r.files(0, 1, 2, 3)}
	noError(t, r.sign(3, s), r.sign(1, s), r.sign(0, s))
	if v := r.begin(s, 0, 1, 2, 3); v.Height != r.State.Height+1 || v.Quenched == nil {
		t.Errorf("the manual recovery continues at height %d, but the journal had %d", v.Height, r.State.Height)
	}
	noError(t, r.start(0), r.start(2), r.start(3))
}

func TestRecoverWithoutAnyLedgerAdvisesKeepingTheBackups(t *testing.T) {
	t.Parallel()
	r := newRuin(t)
	_ = r.wantUnchanged(nil, "keep all backups")
	if err := r.sign(0, &step{files: r.files(0, 1, 2, 3)}); err == nil || !strings.Contains(err.Error(), "keep all backups") {
		t.Errorf("manual recovery: %v", err)
	}
}

func TestRecoverBindsNobodyUnlessAllConfirm(t *testing.T) {
	t.Parallel()
	r := newRuin(t)
	r.journals(0, 1, 2, 3)
	_ = r.wantUnchanged(func(i int, o *recovery.Options) {
		if i == 3 {
			o.Confirm = func(recovery.Plan) error { return errors.New("no") }
		}
	}, "node-4 has ended its command without sending its confirmation")
	if p := r.wantRecovered(func(_ int, o *recovery.Options) { o.Gone = o.Without }, 0, 1, 2); !slices.Equal(p.Removed, []string{"node-4"}) {
		t.Errorf("plan %+v", p)
	}
}

// The member that supplies the history confirms the plan, and then withholds its signature.
func TestRecoverIsRepeatedWithoutAFailingMember(t *testing.T) {
	t.Parallel()
	r := newRuin(t)
	r.journals(0, 1, 2)
	r.Tick(1000)
	r.journals(3)
	outs, errs := r.recover(r.withholding(3), 0, 1, 2, 3)
	if errs[0] == nil || !outs[0].Signed || r.start(0) == nil {
		t.Fatalf("the node is not bound by its signature: %+v, %v", outs[0], errs[0])
	}
	_, errs = r.recover(nil, 0, 1, 2)
	noError(t, errs[:]...)
	if p := r.wantRecovered(nil, 0, 1, 2); !slices.Equal(p.Absent, []string{"node-4"}) { // It can even be repeated after it has succeeded.
		t.Errorf("plan %+v", p)
	}
}

func TestRecoveredNodeServesGuardiansALogWithoutGaps(t *testing.T) {
	t.Parallel()
	r := ruinOf(t, clusterOf(plantest.ActiveEscrow(t).Cluster))
	guardian := r.State.View()
	r.journals(1, 2)
	for _, i := range []int{0, 3} {
		r.forks(i, slices.Repeat([][]byte{[]byte("uncertified")}, 5000)...)
	}
	_, errs := r.recover(nil, 0, 1, 2, 3)
	noError(t, errs[:]...)
	r.wantLogFor(guardian)
}

// wantLogFor checks that node-2 serves every entry from a guardian's state through the recovery.
func (r *ruin) wantLogFor(guardian *ledger.State) {
	t := r.t
	n, err := Open(testConfig(r.dirs[1]), r.genesis, []byte("p"), slog.New(slog.DiscardHandler))
	noError(t, err)
	defer func() { noError(t, n.Close()) }()
	store, err := logarchive.Open(n.app.archive.dir)
	noError(t, err)
	c, v, _ := (&certifiedLog{ruin: r, state: n.View().View()}).Certified()
	noError(t, n.app.archive.recorder.Flush(store, c, v))
	page, err := store.Read(guardian.Height + 1)
	noError(t, err, page.Verify(guardian))
	for _, e := range page.Entries {
		_, err := e.Replay(guardian)
		noError(t, err)
	}
	if guardian.Head != v.Head {
		t.Errorf("the guardian stops at height %d of %d", guardian.Height, v.Height)
	}
}

func TestFailedRecoveryRemovesWhatItRestored(t *testing.T) {
	t.Parallel()
	old, dir := datadirtest.NewOperators(t, false).Dirs[0], t.TempDir()
	to, by := datadirtest.CheapPassphrase(t, "backup")
	backup := filepath.Join(dir, "n1.backup")
	noError(t, testConfig(old).Save())
	_, err := Backup(old, backup, []byte("p"), to)
	noError(t, err)
	_, err = RecoverFrom(t.Context(), dir, []byte("p"), recovery.Options{Without: []string{"node-2", "node-3", "node-4"}}, backup, by)
	if left, _ := os.ReadDir(dir); err == nil || !strings.Contains(err.Error(), "it was restored from a backup, and it has no journal") || len(left) != 1 {
		t.Errorf("error %v, files %v", err, left)
	}
	_, err = RecoverFrom(t.Context(), old, []byte("p"), recovery.Options{Without: []string{"node-2", "node-3", "node-4"}}, backup, by)
	if _, missing := os.Stat(filepath.Join(old, "keystore")); err == nil || !strings.Contains(err.Error(), "The backup was not read") || missing != nil {
		t.Errorf("with an existing node: %v, %v", err, missing)
	}
}

// All operators have restored outdated journals, and only the chain knows better.
func TestRecoverNoticesAnUnplannedTransaction(t *testing.T) {
	t.Parallel()
	r := newRuin(t)
	r.journals(0, 1, 2, 3)
	endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		var call struct {
			ID     json.RawMessage
			Method string
		}
		_ = json.NewDecoder(req.Body).Decode(&call)
		result := map[string]uint64{"eth_getTransactionCount": 1}[call.Method]
		fmt.Fprintf(w, `{"jsonrpc":"2.0","id":%s,"result":"%#x"}`, call.ID, result)
	}))
	defer endpoint.Close()
	for _, dir := range r.dirs {
		cfg, err := config.Load(dir)
		noError(t, err)
		cfg.Chains[1].URL = endpoint.URL
		noError(t, cfg.Save())
	}
	_ = r.wantUnchanged(nil, "has a transaction that this history lacks")
}
