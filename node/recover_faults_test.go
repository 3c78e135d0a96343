package node

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/datadir"
	"github.com/coffer-network/coffer/node/internal/datadir/datadirtest"
	"github.com/coffer-network/coffer/node/internal/logarchive"
	"github.com/coffer-network/coffer/node/internal/recovery"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// withholding makes the members confirm the plan, and then fail before they sign.
func (r *ruin) withholding(members ...int) func(int, *RecoveryOptions) {
	return func(i int, o *RecoveryOptions) {
		if slices.Contains(members, i) {
			o.Confirm = func(RecoveryPlan) error { return os.Remove(filepath.Join(r.dirs[i], "raft.recovery", "chosen")) }
		}
	}
}

// insists makes a member reject every history but its own.
func (r *ruin) insists(i int) {
	s := &step{files: r.files(0, 1, 2, 3), history: r.genesis.Epoch.Members[i].Name}
	own, err := os.ReadFile(s.files[i])
	noError(r.t, err, r.read(i, s, func(q *Quench, _ []ledger.MemberSig) error {
		_, err := q.Sign(nil)
		dir := filepath.Join(r.dirs[i], "raft.recovery")
		return errors.Join(err, os.Mkdir(dir, 0o700), os.WriteFile(filepath.Join(dir, "records"), own, 0o600),
			os.WriteFile(filepath.Join(dir, "signed-"+q.Approval.Head.String()[:16]), own, 0o600))
	}))
}

// Two members have lost their disks, and two only their logs. Approvals do not wait for the journal.
func TestRecoverFault_ApprovalAheadOfAnIntactJournal(t *testing.T) {
	t.Parallel()
	r := newRuin(t)
	r.journals(0, 1, 2, 3)
	r.Tick(1000)
	r.promises(0, r.State)
	r.promises(1, r.State)
	_, errs := r.recover(nil, 0, 1, 2, 3)
	noError(t, errs[0])
}

// A former leader has one entry that it never replicated, applied or approved.
func TestRecoverFault_UncommittedEntryBesideAnIntactJournal(t *testing.T) {
	t.Parallel()
	r := newRuin(t)
	r.journals(0)
	r.holds(0, 0, slices.Concat(r.Log, [][]byte{[]byte("unreplicated")})...)
	r.promises(0, r.State)
	r.Tick(1000)
	r.journals(1, 2)
	_, errs := r.recover(func(_ int, o *RecoveryOptions) { o.Gone = o.Without }, 0, 1, 2)
	noError(t, errs[0])
}

// One of exactly three witnesses fails after its statement. The others have Q signatures and all three statements.
func TestRecoverFault_NeededWitnessFailsAfterConfirming(t *testing.T) {
	t.Parallel()
	r := newRuin(t)
	r.journals(0, 1)
	r.Tick(1000)
	r.forks(3)
	r.recover(r.withholding(3), 0, 1, 2, 3)
	_, errs := r.recover(nil, 0, 1, 2)
	manual := r.sign(0, &step{files: r.files(0, 1, 2)})
	if errs[0] != nil && manual != nil {
		t.Errorf("recover: %v\ndisaster-recovery: %v\nstart: %v", errs[0], manual, r.start(0))
	}
}

func TestRecoverFault_MemberThatRejectsTheTrueHistoryIsNamed(t *testing.T) {
	t.Parallel()
	r := newRuin(t)
	r.forks(3, slices.Repeat([][]byte{[]byte("filler")}, 100)...)
	r.Tick(1000)
	r.journals(0, 1, 2)
	r.insists(3)
	if _, errs := r.recover(nil, 0, 1, 2, 3); errs[0] != nil && !strings.Contains(errs[0].Error(), "node-4 rejects") {
		t.Errorf("ErrIncomplete: %v; %v", errors.Is(errs[0], ErrIncomplete), errs[0])
	}
}

func TestRecoverFault_AdviceDoesNotSplitTheHonestSignatures(t *testing.T) {
	t.Parallel()
	r := newRuin(t)
	r.journals(0, 1, 2)
	r.recover(r.withholding(1, 2, 3), 0, 1, 2, 3) // Only node-1 signs, as if node-4 had confirmed to it alone.
	r.forks(3, []byte("filler"))
	r.insists(3)
	_, errs := r.recover(nil, 0, 1, 2, 3)
	if errs[1] != nil && strings.Contains(errs[1].Error(), "node-1 rejects it, and can be left out") {
		t.Log(errs[1])
		r.recover(r.withholding(3), 1, 2, 3)
	}
	_, errs = r.recover(nil, 0, 1, 2)
	noError(t, errs[1])
}

// The others repeat the command without a member that has finished, because its completion did not reach them.
func TestRecoverFault_RepetitionKeepsTheHead(t *testing.T) {
	t.Parallel()
	r := newRuin(t)
	r.journals(0, 1, 2, 3)
	first, errs := r.recover(nil, 0, 1, 2, 3)
	noError(t, errs[:]...)
	second, errs := r.recover(nil, 0, 1, 2)
	noError(t, errs[:]...)
	if first[3].Head != second[0].Head && r.start(3) == nil {
		t.Errorf("node-4 starts at head %.8s, and the others at %.8s", first[3].Head, second[0].Head)
	}
}

func TestRecoverFault_GuardiansGetALongUncertifiedTail(t *testing.T) {
	t.Parallel()
	r := ruinOf(t, clusterOf(plantest.ActiveEscrow(t).Cluster))
	r.journals(1, 2, 3)
	r.forks(0, slices.Repeat([][]byte{[]byte("filler")}, 4100)...)
	_, errs := r.recover(nil, 0, 1, 2, 3)
	noError(t, errs[:]...)
	n, err := Open(testConfig(r.dirs[1]), r.genesis, []byte("p"), slog.New(slog.DiscardHandler))
	noError(t, err)
	defer func() { noError(t, n.Close()) }()
	store, err := logarchive.Open(n.app.archive.dir)
	noError(t, err)
	c, v, _ := (&certifiedLog{ruin: r, state: n.View().View()}).Certified()
	noError(t, n.app.archive.recorder.Flush(store, c, v))
	page, err := store.Read(r.State.Height + 1)
	noError(t, err)
	noError(t, page.Verify(r.State))
}

// The operator has restored a backup that is older than the journal, and then passes the newest one.
func TestRecoverFault_NewerBackupIsNotIgnored(t *testing.T) {
	t.Parallel()
	old, dir, files := datadirtest.NewOperators(t, false).Dirs[0], t.TempDir(), t.TempDir()
	to, by := datadirtest.CheapPassphrase(t, "backup")
	pass, older, newer := []byte("p"), filepath.Join(files, "older"), filepath.Join(files, "newer")
	noError(t, testConfig(old).Save())
	_, err := Backup(old, older, pass, to)
	noError(t, err)
	cfg := testConfig(old)
	cfg.BackupTo.Journal = t.TempDir()
	n, err := recovery.Open(old, pass, recovery.Config{})
	noError(t, err)
	noError(t, cfg.Save(), datadir.SaveJournal(n.Keys, datadir.Journal{ID: "1", Location: cfg.BackupTo.Journal}), n.Keys.Close())
	_, err = Backup(old, newer, pass, to)
	noError(t, err)
	_, err = Restore(older, RestoreOptions{Dir: dir, Passphrase: pass, Alone: true}, by)
	noError(t, err)
	_, err = RecoverFrom(t.Context(), dir, pass, RecoveryOptions{Without: []string{"node-2", "node-3", "node-4"}}, newer, by)
	if err != nil && strings.Contains(err.Error(), "it has no journal") {
		t.Error(err)
	}
}

// A journal still ends on a branch that an earlier manual recovery has dropped.
func TestRecoverFault_ManualRecoveryPassesOverADroppedJournal(t *testing.T) {
	t.Parallel()
	r := newRuin(t)
	r.forks(0)
	r.Tick(150_000)
	r.journals(3)
	first := &step{files: r.files(0, 1, 2)}
	noError(t, r.sign(0, first), r.sign(1, first), r.sign(2, first))
	epoch := r.begin(first, 0).Epoch().Number
	noError(t, r.start(0))
	restored := ruinOf(t, r.cluster)
	r.dirs[1], r.dirs[2] = restored.dirs[1], restored.dirs[2]
	_ = r.read(1, &step{files: r.files(0, 1, 2, 3)}, func(q *Quench, _ []ledger.MemberSig) error {
		if _, err := q.Sign(nil); err == nil && q.State.Epoch().Number < epoch {
			t.Errorf("signed epoch %d although a file has epoch %d; warnings: %q", q.State.Epoch().Number, epoch, q.Overridden)
		}
		return nil
	})
}
