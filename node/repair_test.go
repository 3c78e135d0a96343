package node

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/consensus/malice"
	"github.com/coffer-network/coffer/consensus/raftlog"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/recovery"
)

// bars writes the file by which a node refuses to start without a rules version.
func (r *ruin) bars(i int, rules uint64) {
	dir := filepath.Join(r.dirs[i], "raft", "snapshots")
	noError(r.t, os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, fmt.Sprintf("rules-%d.snap", rules)), nil, 0o600))
}

// refusesUntilRepaired checks that seat i names the repair, and starts after it.
func (r *ruin) refusesUntilRepaired(i int) recovery.Repairs {
	r.t.Helper()
	if err := r.start(i); err == nil || !strings.Contains(err.Error(), "coffer node repair --dir "+r.dirs[i]) {
		r.t.Fatalf("before the repair: %v", err)
	}
	done, err := Repair(r.dirs[i], []byte("p"))
	noError(r.t, err)
	if again, err := Repair(r.dirs[i], []byte("p")); again != (recovery.Repairs{}) || err != nil {
		r.t.Errorf("a second repair: %+v, %v", again, err)
	}
	noError(r.t, r.start(i))
	return done
}

func TestRepair_KeepsTheLog(t *testing.T) {
	r := newRuin(t)
	r.forks(0)
	last := r.State.Height + 1
	forged := ledger.Marshal(ledger.Command{Rules: &ledger.RulesDecision{Change: ledger.RulesChange{From: ledger.NewestRules, To: 99, Text: "forged"}}})
	r.stopped(0, func(n *recovery.StoppedNode) {
		log, err := raftlog.Open(filepath.Join(r.dirs[0], "raft", "log"))
		noError(t, err)
		noError(t, log.SetUint64([]byte("CurrentTerm"), math.MaxUint64),
			log.StoreLog(&malice.Entry{Index: last, Term: math.MaxUint64, Data: ledger.Marshal([][]byte{forged})}),
			datadir.RaftMarks{Keys: n.Keys}.SaveRaftMark(ledger.Marshal(map[int]uint64{1: math.MaxUint64, 2: math.MaxUint64, 3: last})),
			log.Close())
	})
	for range 2 { // first the term alone, then the bar too
		if _, err := recovery.Refetch(r.dirs[0], []byte("p"), false); err == nil || !strings.Contains(err.Error(), "coffer node repair") {
			t.Fatalf("refetch gave up a log that every member may need: %v", err)
		}
		r.bars(0, 99)
	}
	if done := r.refusesUntilRepaired(0); done != (recovery.Repairs{Rules: 99, Term: math.MaxUint64}) {
		t.Errorf("repaired %+v", done)
	}
	h, err := recovery.ReadHistory(r.files(0)[0])
	if err != nil || h.Index != last || h.Promise.Head != r.State.Head {
		t.Errorf("the node holds %+v, %v", h.Holding, err)
	}
}

func TestRepair_KeepsTheBarOfAValidDecision(t *testing.T) {
	r := newRuin(t)
	d := &ledger.RulesDecision{Change: ledger.RulesChange{Cluster: r.State.Cluster, Epoch: r.State.Epoch().Number, From: r.State.Version, To: 99, Text: "new"}}
	for _, key := range r.keys {
		d.Votes = append(d.Votes, d.Change.Vote(key, r.State.Millis+1000))
	}
	r.holds(0, 0, append(r.Log, ledger.Marshal(ledger.Command{Rules: d}))...)
	r.bars(0, 99)
	_, err := Repair(r.dirs[0], []byte("p"))
	for _, err := range []error{err, r.start(0)} {
		if _, old := errors.AsType[*ledger.RulesError](err); !old {
			t.Errorf("a program that is too old goes on: %v", err)
		}
	}
}

func TestRepair_ReplacesALogAtAFalseIndex(t *testing.T) {
	r := newRuin(t)
	r.forks(0)
	s := &step{files: r.files(0, 1, 2, 3)}
	noError(t, r.sign(0, s), r.sign(1, s), r.sign(2, s))
	r.begin(s, 0, 1) // the shortest way to a snapshot
	noError(t, r.start(0), r.start(1))

	files, _ := filepath.Glob(filepath.Join(r.dirs[0], "raft", "snapshots", "0*.snap"))
	b, err := os.ReadFile(files[0])
	noError(t, err)
	var meta map[int]any
	noError(t, ledger.Unmarshal(b[16:16+binary.BigEndian.Uint32(b[12:])], &meta))
	stream, _ := meta[5].(map[any]any)
	stream[uint64(4)] = uint64(1 << 40)
	page := ledger.Marshal(meta)
	sum := sha256.Sum256(page)
	binary.BigEndian.PutUint32(b[12:], uint32(len(page)))
	copy(b[16:], append(page, sum[:]...))
	noError(t, os.WriteFile(files[0], b, 0o600))
	if done := r.refusesUntilRepaired(0); !strings.Contains(done.Refetch, consensus.ErrFalseIndex.Error()) || done.Aside == "" {
		t.Errorf("repaired %+v", done)
	}

	if _, err := recovery.Refetch(r.dirs[1], []byte("p"), false); !errors.Is(err, recovery.ErrLogWhole) {
		t.Errorf("refetch of a whole log: %v", err)
	}
	_, err = recovery.Refetch(r.dirs[1], []byte("p"), true)
	noError(t, err, r.start(1))
	for _, file := range r.files(0, 1) {
		if h, err := recovery.ReadHistory(file); err != nil || h.Snapshot != nil || h.Promise.Head != r.State.Head || h.Promise.Index != 0 {
			t.Errorf("the node holds %+v, %v", h.Holding, err)
		}
	}
}

func TestRepair_ReplacesAMissingLog(t *testing.T) {
	r := newRuin(t)
	r.promises(0, r.State)
	r.stopped(0, func(n *recovery.StoppedNode) {
		noError(t, datadir.RaftMarks{Keys: n.Keys}.SaveRaftMark(ledger.Marshal(map[int]uint64{1: math.MaxUint64, 2: 1, 3: 5})))
	})
	if done := r.refusesUntilRepaired(0); done.Refetch == "" || done.Term != math.MaxUint64 {
		t.Errorf("repaired %+v", done)
	}
}

// A node that waits for its log gives no vote, so a new cluster of such nodes would never elect a leader.
func TestRepair_LeavesANodeThatNeverRanAlone(t *testing.T) {
	r := newRuin(t)
	if done, err := Repair(r.dirs[0], []byte("p")); done != (recovery.Repairs{}) || err != nil {
		t.Errorf("repaired %+v, %v", done, err)
	}
}
