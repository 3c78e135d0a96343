package consensus

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/consensus/raftlog"
	"github.com/coffer-network/coffer/ledger"
)

func (m *member) header() raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(serverID(m.id)), Addr: []byte(address(m.id))}
}

// afterLastTerm has a follower send the others a heartbeat of the last term, and fall silent.
func afterLastTerm(c *cluster) (honest []*member) {
	c.start(c.members...)
	c.agree(c.submit(c.leader(), "x").Height, c.members...)
	faulty := c.follower()
	c.stop(faulty)
	for _, m := range c.others(faulty) {
		if err := m.rpc(faulty, &raft.AppendEntriesRequest{RPCHeader: faulty.header(), Term: math.MaxUint64}); !errors.Is(err, errRequest) {
			c.t.Errorf("member %d: %v", m.n, err)
		}
	}
	time.Sleep(time.Minute)
	return c.others(faulty)
}

func TestLastTermEndsNoElections(t *testing.T) {
	virtual(t, 4, Settings{}, func(t *testing.T, c *cluster) {
		honest := afterLastTerm(c)
		c.stop(honest...)
		c.start(honest...)
		c.submit(honest[0], "y")
	})
}

func TestQuenchAfterLastTerm(t *testing.T) {
	virtual(t, 4, Settings{}, func(t *testing.T, c *cluster) {
		honest := afterLastTerm(c)
		c.stopAll()
		var file bytes.Buffer
		if _, err := Export(c.still(honest[0]), nil, &file); err != nil {
			t.Fatal(err)
		}
		for _, m := range honest {
			c.adopt(m, file.Bytes())
			c.start(m)
		}
	})
}

// The real store, in real time. The largest entry that the fence lets through must fit into it.
func TestLargeEntryEndsNoReceiver(t *testing.T) {
	c := newCluster(t, 4)
	m, faulty := c.members[0], c.members[1]
	store, err := raftlog.Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	m.log = store
	c.start(m)
	defer c.stopAll()
	for _, size := range []int{1 << 20, maxEntry + 1, maxEntry} {
		err := m.rpc(faulty, &raft.AppendEntriesRequest{RPCHeader: faulty.header(), Term: 2, PrevLogEntry: 1, PrevLogTerm: 1,
			Entries: []*raft.Log{{Index: 2, Term: 2, Type: raft.LogCommand, Data: make([]byte, size)}}})
		if (err == nil) != (size == maxEntry) || m.Err() != nil {
			t.Errorf("an entry of %d bytes: answered %v, and the node ended with %v", size, err, m.Err())
		}
	}
}

// A true snapshot is offered at a false position: far away, nearby, and in another term.
func TestSnapshotAtAFalsePositionIsRefused(t *testing.T) {
	virtual(t, 4, eagerSnapshots, func(t *testing.T, c *cluster) {
		c.start(c.members...)
		c.certificate(c.follower(), c.put(3))
		victim := c.follower()
		c.certificate(victim, 3)
		c.stop(victim)
		l := c.leader()
		c.put(20)
		_ = l.raft.Snapshot().Error() // it may have one of this height already
		c.put(3)
		meta, b := c.stream(l)
		s, err := readPrefix(bytes.NewReader(b), c.id)
		if err != nil {
			t.Fatal(err)
		}
		rest := b[len(frame(streamMagic, firstFormat, ledger.Marshal(s))):]
		l.net.DisconnectAll()
		c.stop(l)
		c.start(victim)
		victim.net.DisconnectAll() // it wins no vote, and can still ask the others
		for _, m := range c.others(victim) {
			m.net.Disconnect(victim.net.LocalAddr())
		}
		offer := func(index, term uint64) error {
			s.Index = index
			stream := append(frame(streamMagic, firstFormat, ledger.Marshal(s)), rest...)
			answer := make(chan raft.RPCResponse, 1)
			victim.fence.handle(raft.RPC{RespChan: answer, Reader: bytes.NewReader(stream), Command: &raft.InstallSnapshotRequest{
				RPCHeader: l.header(), SnapshotVersion: meta.Version, Term: meta.Term + 1, LastLogIndex: index, LastLogTerm: term, Size: int64(len(stream)),
				Configuration: raft.EncodeConfiguration(meta.Configuration), ConfigurationIndex: meta.ConfigurationIndex}})
			return (<-answer).Error
		}
		for _, at := range [][2]uint64{{1 << 40, meta.Term}, {meta.Index + 1000, meta.Term}, {meta.Index + 1, meta.Term}, {meta.Index, meta.Term + 1}} {
			if err := offer(at[0], at[1]); err == nil {
				t.Fatalf("the snapshot of %d/%d was taken as that of %d/%d", meta.Index, meta.Term, at[0], at[1])
			}
		}
		if err := offer(meta.Index, meta.Term); err != nil {
			t.Errorf("at its true position: %v", err)
		}
	})
}

// besiege runs a test with a faulty follower whose own raft instance is off.
func besiege(t *testing.T, test func(t *testing.T, s *siege)) {
	virtual(t, 4, Settings{}, func(t *testing.T, c *cluster) {
		s := newSiege(t, c)
		s.corrupt(s.follower())
		s.stop(s.faulty)
		test(t, s)
	})
}

// commit gives a member entries in a new term and calls them committed.
func (s *siege) commit(to *member, term uint64, es ...*raft.Log) {
	s.t.Helper()
	last := to.settledIndex()
	lastTerm, _ := to.termAt(last)
	for i, e := range es {
		e.Index, e.Term = last+1+uint64(i), term
	}
	if err := to.rpc(s.faulty, &raft.AppendEntriesRequest{RPCHeader: s.faulty.header(), Term: term, PrevLogEntry: last, PrevLogTerm: lastTerm,
		Entries: es, LeaderCommitIndex: math.MaxUint64}); err != nil {
		s.t.Fatal(err)
	}
}

// Each honest member applies another entry at the same place. Nobody leads meanwhile.
func TestThreeHistoriesAreRewound(t *testing.T) {
	besiege(t, func(t *testing.T, s *siege) {
		s.sleep(time.Second / 2) // between two clocks
		term := s.honest[0].term() + 1
		for i, m := range s.honest {
			s.commit(m, term, &raft.Log{Data: []byte{'a' + byte(i)}})
		}
		s.recovers(false)
		if s.rewinds == 0 {
			t.Error("nobody rewound")
		}
	})
}

// Two members apply a false commit. The other two continue, one of them as leader, so that both sides are large
// enough to keep their history, and the shorter cannot compare heads.
func TestEvenSplitIsRewound(t *testing.T) {
	virtual(t, 4, Settings{}, func(t *testing.T, c *cluster) {
		s := newSiege(t, c)
		l := s.leader()
		s.corrupt(s.follower())
		s.sleep(time.Second / 2)
		misled := slices.DeleteFunc(s.others(l), func(m *member) bool { return m == s.faulty })
		term := l.term() + 1
		for _, m := range misled {
			s.cut(m, true)
			s.commit(m, term, &raft.Log{Data: []byte("a")})
		}
		for _, m := range []*member{l, s.faulty} {
			s.commit(m, term+1, &raft.Log{Data: []byte("b")}, &raft.Log{Data: []byte("c")})
		}
		for _, m := range misled {
			s.cut(m, false)
		}
		s.mustPay("after the split", recoverWithin)
	})
}

// Raft never applies an index twice, so it would skip a command that replaces a committed no-op.
func TestCommittedNoOpIsNotReplaced(t *testing.T) {
	besiege(t, func(t *testing.T, s *siege) {
		m := s.honest[0]
		s.cut(m, true)
		last, term := m.settledIndex(), m.term()
		s.commit(m, term+1, &raft.Log{Type: raft.LogNoop})
		err := m.rpc(s.faulty, &raft.AppendEntriesRequest{RPCHeader: s.faulty.header(), Term: term + 2, PrevLogEntry: last, PrevLogTerm: term,
			Entries: []*raft.Log{{Index: last + 1, Term: term + 2, Data: []byte("x")}}})
		if !errors.Is(err, errTruncates) {
			t.Errorf("replacing it: %v", err)
		}
	})
}

// repeat calls send ten times a second until the test ends.
func repeat(t *testing.T, send func()) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	t.Cleanup(func() { cancel(); <-done })
	go func() {
		defer close(done)
		for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
			send()
		}
	}()
}

// The member never stops and is never shunned, and the others need every vote.
//
// Raft's timeouts are random, so the wait for a payout has no fixed bound. Under the worst of these attacks it is
// usually below 20 s, and each further 10 s is about a fifth as likely.
func TestPayoutsGoOnDuringAnAttackOnElections(t *testing.T) {
	for name, attack := range map[string]func(s *siege) (to []*member, request func(*member) any){
		"ever higher terms": func(s *siege) ([]*member, func(*member) any) {
			return s.honest, func(m *member) any {
				return &raft.RequestVoteRequest{RPCHeader: s.faulty.header(), Term: m.term() + 1, LeadershipTransfer: true}
			}
		},
		"heartbeats in the current term": func(s *siege) ([]*member, func(*member) any) {
			return s.honest, func(m *member) any { return &raft.AppendEntriesRequest{RPCHeader: s.faulty.header(), Term: m.term()} }
		},
		"heartbeats that hold one follower": func(s *siege) ([]*member, func(*member) any) {
			m := s.honest[slices.IndexFunc(s.honest, func(m *member) bool { return !m.Leading() })]
			term := m.term() + 1
			return []*member{m}, func(*member) any { return &raft.AppendEntriesRequest{RPCHeader: s.faulty.header(), Term: term} }
		},
		"orders to stand for election": func(s *siege) ([]*member, func(*member) any) {
			return s.honest, func(*member) any { return &raft.TimeoutNowRequest{RPCHeader: s.faulty.header()} }
		},
	} {
		t.Run(name, func(t *testing.T) {
			besiege(t, func(t *testing.T, s *siege) {
				to, request := attack(s)
				repeat(t, func() {
					for _, m := range to {
						if live := m.live.Load(); live != nil {
							live.fence.handle(raft.RPC{Command: request(m), RespChan: make(chan raft.RPCResponse, 1)})
						}
					}
				})
				s.sleep(time.Minute)
				before := s.honest[0].term()
				for range 3 {
					s.mustPay("during the attack", 2*time.Minute)
					s.sleep(time.Minute)
				}
				if n := s.honest[0].term() - before; n > 60 {
					t.Errorf("%d terms in three minutes", n)
				}
			})
		})
	}
}

// A snapshot that never ends does not keep its receiver from following the next leader.
func TestSlowSnapshotHoldsNobody(t *testing.T) {
	besiege(t, func(t *testing.T, s *siege) {
		r, w := io.Pipe()
		defer w.Close()
		m := s.honest[0]
		answer := make(chan raft.RPCResponse, 1)
		go func() { // An answer ends the download, and with it a write that nobody would read.
			select {
			case a := <-answer:
				r.CloseWithError(fmt.Errorf("the request was answered: %+v, %w", a.Response, a.Error))
			case <-t.Context().Done():
			}
		}()
		synctest.Wait() // A request of the real leader at the same instant would end the download at once.
		m.fence.handle(raft.RPC{Reader: r, RespChan: answer, Command: &raft.InstallSnapshotRequest{
			RPCHeader: s.faulty.header(), SnapshotVersion: 1, Term: m.term() + 1, LastLogIndex: 1 << 20, LastLogTerm: 1, Size: 1 << 20,
			Configuration: raft.EncodeConfiguration(m.raft.GetConfiguration().Configuration()), ConfigurationIndex: 1}})
		if _, err := w.Write([]byte{0}); err != nil {
			t.Fatal(err)
		}
		s.mustPay("during the download", time.Minute)
	})
}
