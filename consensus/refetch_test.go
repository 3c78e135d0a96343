package consensus

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// lose deletes all of m's data except its keystore.
func (c *cluster) lose(m *member) {
	c.t.Helper()
	c.stop(m)
	m.dir, m.log = c.t.TempDir(), newMemoryLog()
	if err := c.tryStart(m); !errors.Is(err, ErrRaftBehind) {
		c.t.Fatalf("started without its log: %v", err)
	}
	if err := BeginAgain(m.log); err != nil {
		c.t.Fatal(err)
	}
}

// A member that lost its log works as before once it has fetched the log again. Until then it does not vote, because
// what it had acknowledged may be on only one other disk.
func TestLogFetchedAgain(t *testing.T) {
	virtual(t, 3, eagerSnapshots, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		f := c.follower()
		l := c.leader()
		away := c.others(f)[0]
		if away == l {
			away = c.others(f)[1]
		}
		c.put(30)
		c.stop(away)
		at := c.submit(l, "acknowledged by two").Height
		c.certificate(f, at)
		promise, term := f.Promise(), f.raft.CurrentTerm()
		c.lose(f)
		c.stop(l)
		c.start(f, away)
		time.Sleep(time.Minute)
		if f.Leading() || away.Leading() {
			t.Fatal("a leader without what was acknowledged")
		}
		if got := f.raft.CurrentTerm(); got < term || !f.Status().Again {
			t.Errorf("term %d after %d", got, term)
		}
		c.start(l)
		c.agree(at, c.members...)
		if err := f.descends(promise.Height, promise.Head, at); err != nil {
			t.Error(err)
		}
		if !f.Status().Again {
			t.Error("takes part in elections before it said anything")
		}
		at = c.submit(f, "fact 1").Height
		if f.Status().Again {
			t.Error("never takes part in elections again")
		}
		c.put(2 * toyRoots) // the state came by a snapshot, which a root proves
		c.certificate(f, at)
		c.stop(c.leader())
		c.leader()
		c.stop(f)
		c.start(f)
		c.eventually("still whole", func() bool { return !f.Status().Again })
	})
}

// The node may have voted and led in the newest term that it knew.
func TestLogFetchedAgain_NoSecondVote(t *testing.T) {
	virtual(t, 3, Settings{}, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		f := c.follower()
		c.submit(c.leader(), "x")
		term := f.raft.CurrentTerm()
		f.cut.Store(true)
		c.connect()
		if err := f.guard.SetUint64(keyCurrentTerm, term+7); err != nil { // just before the loss
			t.Fatal(err)
		}
		c.lose(f)
		f.cut.Store(true)
		c.start(f)
		voted, err1 := f.log.GetUint64([]byte("LastVoteTerm"))
		who, err2 := f.log.Get([]byte("LastVoteCand"))
		if got := f.raft.CurrentTerm(); got != term+7 || voted != term+7 || len(who) == 0 || errors.Join(err1, err2) != nil {
			t.Errorf("term %d, voted in %d for %q, %v", got, voted, who, errors.Join(err1, err2))
		}
	})
}

// rotten is a store that loses an entry after it was read once.
type rotten struct {
	memoryLog
	at   uint64
	read atomic.Bool
}

func (r *rotten) GetLog(i uint64, l *raft.Log) error {
	if i == r.at && r.read.Swap(true) {
		return fmt.Errorf("entry %d is damaged", i)
	}
	return r.memoryLog.GetLog(i, l)
}

// Raft panics if it cannot read an entry, so the node must stop with its own error first.
func TestDamagedEntryEndsTheNode(t *testing.T) {
	virtual(t, 3, Settings{}, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		c.put(5)
		f := c.follower()
		c.stop(f)
		f.log = &rotten{memoryLog: f.log.(memoryLog), at: 4}
		c.start(f) // it replays
		c.eventually("it ends", func() bool { return f.Err() != nil })
		if h := f.Height(); h > 4 {
			t.Errorf("applied %d", h)
		}
	})
}

// Damaged headers of a snapshot are treated like any other damage to the log's directory.
func TestLostHeaders(t *testing.T) {
	virtual(t, 3, eagerSnapshots, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		c.put(40)
		f := c.follower()
		c.snapshotAt(f, 20)
		c.stop(f)
		check := func() error {
			return CheckStore(Config{Dir: f.dir, Cluster: c.id, Log: f.log, Promises: f.keys, Mark: f.keys})
		}
		if err := check(); err != nil {
			t.Errorf("a whole store: %v", err)
		}
		if err := os.Remove(filepath.Join(f.dir, "heads")); err != nil {
			t.Fatal(err)
		}
		if err := check(); err == nil {
			t.Error("found whole without its headers")
		}
		if err := c.tryStart(f); !errors.Is(err, ErrRaftBehind) {
			t.Errorf("started without its headers: %v", err)
		}
	})
}
