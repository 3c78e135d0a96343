package node

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/recovery"
)

// withholding makes the members confirm the plan, and then fail before they sign.
func (r *ruin) withholding(members ...int) func(int, *recovery.Options) {
	return func(i int, o *recovery.Options) {
		if slices.Contains(members, i) {
			o.Confirm = func(recovery.Plan) error { return os.Remove(filepath.Join(r.dirs[i], "raft.recovery", "chosen")) }
		}
	}
}

// insists makes a member reject every history but its own.
func (r *ruin) insists(i int) {
	s := &step{files: r.files(0, 1, 2, 3), history: r.genesis.Epoch.Members[i].Name}
	own, err := os.ReadFile(s.files[i])
	noError(r.t, err, r.read(i, s, func(q *recovery.Quench, _ []ledger.MemberSig) error {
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
	cursor := filepath.Join(r.dirs[0], "cursor-btc")
	noError(t, os.WriteFile(cursor, nil, 0o600))
	_, errs := r.recover(nil, 0, 1, 2, 3)
	noError(t, errs[:]...)
	if _, err := os.Stat(cursor); err == nil {
		t.Error("the node keeps a cursor that may omit the deposits of the dropped entries")
	}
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
	_, errs := r.recover(func(_ int, o *recovery.Options) { o.Gone = o.Without }, 0, 1, 2)
	noError(t, errs[0])
}

// One of exactly three witnesses fails after its statement. The others have signed, and finish manually.
func TestRecoverFault_NeededWitnessFailsAfterConfirming(t *testing.T) {
	t.Parallel()
	r := newRuin(t)
	r.journals(0, 1)
	r.Tick(1000)
	r.journals(3)
	r.recover(r.withholding(3), 0, 1, 2, 3)
	s := &step{files: r.files(0, 1, 2)}
	noError(t, r.sign(0, s), r.sign(1, s), r.sign(2, s))
	if v := r.begin(s, 0, 1, 2); v.Height != r.State.Height+1 {
		t.Errorf("the manual recovery continues at height %d, but the signed history had %d", v.Height, r.State.Height)
	}
}

func TestRecoverFault_MemberThatRejectsTheTrueHistoryIsNamed(t *testing.T) {
	t.Parallel()
	r := newRuin(t)
	r.forks(3, slices.Repeat([][]byte{[]byte("filler")}, 100)...)
	r.Tick(1000)
	r.journals(0, 1, 2)
	r.insists(3)
	if _, errs := r.recover(nil, 0, 1, 2, 3); errs[0] == nil || !strings.Contains(errs[0].Error(), "node-4 rejects") {
		t.Errorf("ErrIncomplete: %v; %v", errors.Is(errs[0], recovery.ErrIncomplete), errs[0])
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
	if errs[1] == nil || !strings.Contains(errs[1].Error(), "node-1, node-4. Do not leave out") {
		t.Error(errs[1])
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
	if first[3].Head != second[0].Head {
		t.Errorf("node-4 starts at head %.8s, and the others at %.8s", first[3].Head, second[0].Head)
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
	_ = r.read(1, &step{files: r.files(0, 1, 2, 3)}, func(q *recovery.Quench, _ []ledger.MemberSig) error {
		if _, err := q.Sign(nil); err == nil && q.State.Epoch().Number < epoch {
			t.Errorf("signed epoch %d although a file has epoch %d; warnings: %q", q.State.Epoch().Number, epoch, q.Overridden)
		}
		return nil
	})
}
