package consensus

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// Barriers and configurations move raft's index but no height. A snapshot behind false ones would
// be of a confirmed height, and no rewind could drop it.
func TestOwnSnapshotCoversNoFalseEntries(t *testing.T) {
	for _, kind := range []raft.LogType{raft.LogBarrier, raft.LogConfiguration} {
		t.Run(kind.String(), func(t *testing.T) {
			virtual(t, 4, Settings{SnapshotThreshold: 200, SnapshotInterval: 2 * time.Second, TrailingLogs: 60}, func(t *testing.T, c *cluster) {
				s := newSiege(t, c)
				l, m := s.leader(), s.follower()
				s.corrupt(l)
				s.sleep(time.Second / 2)
				s.cut(m, true)
				es := make([]*raft.Log, maxAppendEntries)
				for i := range es {
					es[i] = &raft.Log{Type: kind, Data: raft.EncodeConfiguration(m.raft.GetConfiguration().Configuration())}
				}
				s.commit(m, m.term()+1, es...)
				s.sleep(10 * time.Second)
				s.cut(m, false)
				s.recovers(false)
			})
		})
	}
}

// Uncommitted entries make a member compact its log right up to its snapshot. Raft then cannot
// compare the entry before them, and rejects every leader that would replace them.
func TestFalseEntriesRightBehindASnapshotAreDropped(t *testing.T) {
	virtual(t, 4, Settings{SnapshotThreshold: 200, SnapshotInterval: 100 * time.Millisecond, TrailingLogs: 60}, func(t *testing.T, c *cluster) {
		s := newSiege(t, c)
		s.corrupt(s.follower())
		s.stop(s.faulty)
		s.sleep(time.Second / 2) // between two clocks
		m := s.honest[0]
		last, term := m.fence.lastIndex(), m.term()+1
		es := make([]*raft.Log, maxAppendEntries)
		for i := range es {
			es[i] = &raft.Log{Type: raft.LogNoop, Term: term}
		}
		if err := s.appendAfter(m, last, term, false, es...); err != nil {
			t.Fatal(err)
		}
		for _, other := range s.honest[1:] {
			if err := s.appendAfter(other, last, term+1, false, &raft.Log{Type: raft.LogNoop, Term: term + 1}); err != nil {
				t.Fatal(err)
			}
		}
		s.sleep(time.Second / 2)
		if first, _ := m.log.FirstIndex(); first != last+1 {
			t.Fatalf("the log begins at %d, want %d", first, last+1)
		}
		s.recovers(false)
	})
}
