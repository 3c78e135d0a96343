package consensus

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// settledIndex returns the end of the log once all work of the current instant is done. A test can wake at the
// same instant as the clocks, whose entries would otherwise take the index that it is about to use.
func (m *member) settledIndex() uint64 {
	synctest.Wait()
	return m.fence.lastIndex()
}

// appendAfter sends entries, all called committed or none, that follow one of the receiver's.
func (s *siege) appendAfter(to *member, prev, term uint64, committed bool, es ...*raft.Log) error {
	req := &raft.AppendEntriesRequest{RPCHeader: s.faulty.header(), Term: term, PrevLogEntry: prev, Entries: es}
	req.PrevLogTerm, _ = to.termAt(prev)
	for i, e := range es {
		e.Index = prev + 1 + uint64(i)
		if committed {
			req.LeaderCommitIndex = e.Index
		}
	}
	return to.rpc(s.faulty, req)
}

// A configuration in which only the faulty member votes has the index and term of an entry that
// the receiver holds. Raft either skips it or, behind a conflict, stores it.
func TestHeldEntryHidesNoConfiguration(t *testing.T) {
	for name, attack := range map[string]func(s *siege, m *member, term uint64, alone func(term uint64) *raft.Log) error{
		"as the base of the next": func(s *siege, m *member, term uint64, alone func(uint64) *raft.Log) error {
			last := m.settledIndex()
			held, _ := m.termAt(last)
			return s.appendAfter(m, last-1, term, true, alone(held), alone(term))
		},
		"behind a conflict": func(s *siege, m *member, term uint64, alone func(uint64) *raft.Log) error {
			last := m.settledIndex()
			if err := s.appendAfter(m, last, term+1, false, &raft.Log{Type: raft.LogNoop, Term: term}, &raft.Log{Type: raft.LogNoop, Term: term + 1}); err != nil {
				s.t.Fatal(err)
			}
			return s.appendAfter(m, last, term+2, true, &raft.Log{Type: raft.LogNoop, Term: term + 1}, alone(term+1))
		},
	} {
		t.Run(name, func(t *testing.T) {
			besiege(t, func(t *testing.T, s *siege) {
				s.mustPay("before the attack", recoverWithin)
				alone := func(term uint64) *raft.Log {
					return &raft.Log{Type: raft.LogConfiguration, Term: term,
						Data: configuration(raft.Server{ID: serverID(s.faulty.id), Address: raft.ServerAddress(address(s.faulty.id))})}
				}
				term := s.honest[0].term() + 1
				for _, m := range s.honest {
					if err := attack(s, m, term, alone); !errors.Is(err, errVoters) {
						t.Errorf("member %d answered %v and has %d servers", m.n, err, len(m.Servers()))
					}
				}
				s.recovers(false)
			})
		})
	}
}

// The entries before a refused one reach raft, so they must replace nothing committed either.
func TestRefusedEntryHidesNoReplacement(t *testing.T) {
	besiege(t, func(t *testing.T, s *siege) {
		m := s.honest[0]
		s.cut(m, true)
		last, term := m.settledIndex(), m.term()
		s.commit(m, term+1, &raft.Log{Type: raft.LogNoop})
		err := s.appendAfter(m, last, term+2, false, &raft.Log{Term: term + 2, Data: []byte("x")}, &raft.Log{Term: term + 2, Type: 255})
		if got, _ := m.termAt(last + 1); got != term+1 {
			t.Errorf("the committed entry was replaced, and the answer was %v", err)
		}
	})
}
