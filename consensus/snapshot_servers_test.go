package consensus

import (
	"bytes"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// A true snapshot comes with two strangers as non-voters. As leader its receiver would remove the
// first, and every follower would refuse that configuration because it names the second.
func TestStrangersInASnapshotStopNobody(t *testing.T) {
	virtual(t, 4, Settings{SnapshotThreshold: 1 << 20, TrailingLogs: 60}, func(t *testing.T, c *cluster) {
		s := newSiege(t, c)
		l, m := s.leader(), s.follower()
		s.corrupt(l)
		s.cut(m, true)
		for i := range 100 {
			s.submit(l, fmt.Sprint("x ", i))
		}
		if err := l.raft.Snapshot().Error(); err != nil {
			t.Fatal(err)
		}
		meta, stream := s.stream(l)
		servers := meta.Configuration.Servers
		for _, key := range []int{8, 9} {
			stranger := voter(s.newMember(key)) // never started
			stranger.Suffrage = raft.Nonvoter
			servers = append(servers, stranger)
		}
		m.cut.Store(false) // it can ask the others, and raft does not reach it yet
		answer := make(chan raft.RPCResponse, 1)
		m.fence.handle(raft.RPC{RespChan: answer, Reader: bytes.NewReader(stream), Command: &raft.InstallSnapshotRequest{
			RPCHeader: l.header(), SnapshotVersion: meta.Version, Term: l.term(), LastLogIndex: meta.Index, LastLogTerm: meta.Term, Size: int64(len(stream)),
			Configuration: configuration(servers...), ConfigurationIndex: meta.ConfigurationIndex}})
		if err := (<-answer).Error; !errors.Is(err, errUncorroborated) {
			t.Errorf("the snapshot with strangers: %v", err)
		}
		s.connect()
		for i := range 2 * toyRoots {
			s.submit(l, fmt.Sprint("y ", i))
		}
		s.mustPay("after the snapshot", time.Minute)
		if err := l.raft.LeadershipTransferToServer(serverID(m.id), m.net.LocalAddr()).Error(); err != nil {
			t.Fatal(err)
		}
		s.sleep(2 * time.Second)
		s.stop(l)
		s.sleep(5 * time.Second)
		s.mustPay("after the faulty member stopped", 3*recoverWithin)
	})
}

// Only the leader takes a snapshot while a node is admitted, and that node is dropped again.
func TestSnapshotThatNamesADroppedNodeIsAccepted(t *testing.T) {
	virtual(t, 4, Settings{SnapshotThreshold: 1 << 20, TrailingLogs: 20}, func(t *testing.T, c *cluster) {
		s := newSiege(t, c)
		leader, away := s.leader(), s.follower()
		s.stop(away)
		s.sleep(time.Minute)
		s.newMember(4)
		s.submit(leader, "admit 4")
		s.sleep(10 * time.Second)
		s.eventually("a snapshot", func() bool { return leader.raft.Snapshot().Error() == nil })
		dropped := s.submit(leader, "drop 4")
		s.sleep(10 * time.Second)
		s.start(away)
		if s.sleep(time.Minute); away.Height() < dropped.Height {
			t.Errorf("the member is at height %d of %d", away.Height(), leader.Height())
		}
	})
}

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
		last, term := m.settledIndex(), m.term()+1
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
