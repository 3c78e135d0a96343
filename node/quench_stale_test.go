package node

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/recovery"
)

// The files were written, the nodes ran again, and the operators then pass the old files.
func TestQuench_OldFilesDoNotOverrideNewerPromises(t *testing.T) {
	r := newRuin(t)
	for i := range 3 {
		r.forks(i)
	}
	s := &step{files: r.files(0, 1, 2, 3)}
	r.promises(1, r.after([]byte("a payout")))
	if err := r.sign(1, s); !errors.Is(err, recovery.ErrHistories) || !strings.Contains(err.Error(), "--out") {
		t.Fatalf("a seat signs a history without what it has promised since: %v", err)
	}
	s.history = "node-1"
	noError(t, r.read(1, s, func(q *recovery.Quench, _ []ledger.MemberSig) error {
		if len(q.Overridden) != 1 {
			t.Errorf("warnings: %q, want one about this node", q.Overridden)
		}
		return nil
	}))
}

// The last step leaves a ledger that is one command ahead of the files, which is no contradiction.
func TestQuench_BeginCanBeRepeatedWithoutNamingAHistory(t *testing.T) {
	r := newRuin(t)
	r.forks(0)
	s := &step{files: r.files(0, 1, 2)}
	noError(t, r.sign(0, s), r.sign(1, s), r.sign(2, s))
	r.begin(s, 0, 0, 3, 3)
	noError(t, r.start(0), r.start(3))
}

// after returns the state behind the common log and one more command.
func (r *ruin) after(command []byte) *ledger.State {
	s, err := ledger.NewState(r.genesis)
	noError(r.t, err)
	for _, tx := range r.Log {
		s.Execute(tx)
	}
	s.Execute(command)
	return s
}

// The last step is interrupted after the keystore has taken the new promise: before the old log is
// put aside on one seat, and before the new one takes its place on another.
func TestQuench_InterruptedBeginIsCompleted(t *testing.T) {
	r := newRuin(t)
	r.forks(0)
	r.forks(1)
	s := &step{files: r.files(0, 1, 2, 3)}
	noError(t, r.sign(0, s), r.sign(1, s), r.sign(2, s))
	r.begin(s, 0, 1)
	for i := range 2 {
		at := filepath.Join(r.dirs[i], "raft")
		noError(t, os.Rename(at, at+".new"))
		if i == 0 {
			noError(t, os.Rename(at+".before-1", at))
		}
		r.stopped(i, func(n *recovery.StoppedNode) {
			note, err := recovery.ReadQuenchNote(n.Keys)
			noError(t, err, n.Keys.Put(recovery.QuenchName, ledger.Marshal(recovery.QuenchNote{Signed: note.Signed})))
		})
		if err := r.start(i); err == nil || !strings.Contains(err.Error(), "coffer node disaster-recovery") {
			t.Errorf("seat %d before the step is repeated: %v", i, err)
		}
	}
	r.begin(s, 0, 1, 2)
	noError(t, r.start(0), r.start(1))
}
