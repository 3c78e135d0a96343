package consensus

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/hashicorp/raft"
)

// behindSnapshot runs a test with a member that needs the leader's snapshot, and that gossips but
// exchanges no raft messages. offer sends it a stream as that snapshot, in the leader's name.
func behindSnapshot(t *testing.T, test func(t *testing.T, s *siege, m *member, stream []byte, offer func(r io.Reader, size int) error)) {
	virtual(t, 4, Settings{TrailingLogs: 10}, func(t *testing.T, c *cluster) {
		s := newSiege(t, c)
		m, l := s.follower(), s.leader()
		s.stop(m)
		s.put(30)
		if err := l.raft.Snapshot().Error(); err != nil {
			t.Fatal(err)
		}
		meta, stream := s.stream(l)
		m.log = slowLog{m.log}
		s.start(m)
		m.net.DisconnectAll()
		for _, other := range s.others(m) {
			other.net.Disconnect(m.net.LocalAddr())
		}
		test(t, s, m, stream, func(r io.Reader, size int) error {
			answer := make(chan raft.RPCResponse, 1)
			m.fence.handle(raft.RPC{RespChan: answer, Reader: r, Command: &raft.InstallSnapshotRequest{
				RPCHeader: l.header(), SnapshotVersion: meta.Version, Term: l.term(), LastLogIndex: meta.Index, LastLogTerm: meta.Term, Size: int64(size),
				Configuration: raft.EncodeConfiguration(meta.Configuration), ConfigurationIndex: meta.ConfigurationIndex}})
			return (<-answer).Error
		})
	})
}

// A leader that missed the answer sends its snapshot again, which takes minutes on a slow link.
func TestRepeatedSnapshotCausesNoRewind(t *testing.T) {
	behindSnapshot(t, func(t *testing.T, _ *siege, m *member, stream []byte, offer func(io.Reader, int) error) {
		if err := offer(bytes.NewReader(stream), len(stream)); err != nil {
			t.Fatal(err)
		}
		r, w := io.Pipe()
		time.AfterFunc(2*time.Minute, func() { w.Close() })
		if err := offer(io.MultiReader(r, bytes.NewReader(stream)), len(stream)); err != nil || m.Err() != nil {
			t.Errorf("answered %v, and the node ended with %v", err, m.Err())
		}
	})
}

// The snapshot has the true headers, and a state that names another protocol version.
func TestFalseSnapshotOfOlderRulesIsDropped(t *testing.T) {
	behindSnapshot(t, func(t *testing.T, s *siege, m *member, stream []byte, offer func(io.Reader, int) error) {
		head, err := readPrefix(bytes.NewReader(stream), s.id)
		if err != nil {
			t.Fatal(err)
		}
		end := len(stream) - int(head.Length)
		headers := stream[len(frame(streamMagic, rulesFormat, ledger.Marshal(head))):end]
		var state toyState
		if err := ledger.Unmarshal(stream[end:], &state); err != nil {
			t.Fatal(err)
		}
		state.Rules = 2
		body := ledger.Marshal(state)
		head.Length, head.SHA256 = uint64(len(body)), sha256.Sum256(body)
		forged := slices.Concat(frame(streamMagic, rulesFormat, ledger.Marshal(head)), headers, body)
		if err := offer(bytes.NewReader(forged), len(forged)); err != nil {
			t.Fatal(err)
		}
		s.corrupt(s.leader())
		s.connect()
		s.put(2 * toyRoots)
		s.recovers(false)
	})
}

// The member comes back with a snapshot whose headers begin above the dropped entry, so no header
// ever differs. What the application derived from that entry is void nevertheless.
func TestRewindUndoesWhatNoHeaderContradicts(t *testing.T) {
	virtual(t, 4, brief, func(t *testing.T, c *cluster) {
		s := newSiege(t, c)
		m := s.follower()
		s.faulty = s.leader()
		s.cut(m, true)
		keep := m.entryOf(m.Promise().Height)
		s.commit(m, m.term()+1, &raft.Log{Data: []byte("false")})
		s.eventually("the false entry", func() bool { return m.now().index == m.fence.lastIndex() })
		dropped := m.Height()
		if err := m.doubt(math.MaxInt, keep, keep.index); !errors.Is(err, ErrRewind) {
			t.Fatal(err)
		}
		s.stop(m)
		height := s.put(400)
		s.cut(m, false)
		s.start(m)
		s.eventually("it catches up", func() bool { return m.Height() >= height })
		if _, err := m.Head(dropped); !errors.Is(err, ErrNotKept) {
			t.Fatalf("the header that replaces the dropped one: %v", err)
		}
		if from := m.undone.Load(); from <= s.before.Height || from > dropped {
			t.Errorf("undone from height %d; %d is certified and %d was dropped", from, s.before.Height, dropped)
		}
	})
}

// The faulty member confirms the later place once, so that two members promise it, and falls silent.
func TestSameHeadAtAnotherIndexIsRewound(t *testing.T) {
	besiege(t, func(t *testing.T, s *siege) {
		s.placeTwice()
		for _, m := range s.honest[1:] {
			at := m.now()
			p, _ := m.positionOf(appliedEntry{at.index, at.Height})
			if err := m.HandleHead(s.faulty.id, ledger.Marshal(p)); err != nil {
				t.Fatal(err)
			}
		}
		s.recovers(false)
	})
}

// Two members hold a false entry without a command, in the latest term, so only they can win an election. The others
// have applied a command in its place and keep it. The two rewind at different times, so if they took turns as
// leader, each would send the entry back to the other.
func TestNodeWaitingToRewindIsNotElected(t *testing.T) {
	for _, size := range []struct{ members, keeping int }{{4, 2}, {7, 3}} {
		t.Run(fmt.Sprint(size.members), func(t *testing.T) {
			virtual(t, size.members, Settings{}, func(t *testing.T, c *cluster) {
				s := newSiege(t, c)
				s.sleep(time.Second / 2) // between two clocks
				term := s.leader().term() + 1
				s.honest, s.faulty = s.members[:size.keeping+2], s.members[size.members-1]
				first, second := s.honest[size.keeping], s.honest[size.keeping+1]
				for _, m := range s.members {
					s.cut(m, true)
				}
				for _, m := range s.honest[:size.keeping] {
					s.commit(m, term, &raft.Log{Data: []byte("kept")})
				}
				s.commit(first, term+1, &raft.Log{Type: raft.LogNoop})
				index := first.settledIndex()
				s.stop(s.members[len(s.honest):]...)
				for _, m := range s.honest {
					s.cut(m, false)
				}
				if err := first.rpc(s.faulty, &raft.TimeoutNowRequest{RPCHeader: s.faulty.header()}); err != nil {
					t.Fatal(err)
				}
				s.eventually("the first member passes the false entry on", func() bool {
					held, _ := second.termAt(index)
					return held == term+1
				})
				s.sleep(3 * rewindEvery)

				s.cut(first, true)
				s.sleep(rewindLooks * rewindEvery / 2)
				if second.raft.State() == raft.Leader {
					t.Fatal("the second member was elected with the false entry")
				}
				s.cut(first, false)
				s.mustPay("after the split", recoverWithin)
				for _, m := range s.honest {
					if !slices.Contains(m.app.texts(), "kept") {
						t.Errorf("member %d lacks the command that Q−f members held", m.n)
					}
				}
			})
		})
	}
}
