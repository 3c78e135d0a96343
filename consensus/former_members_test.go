package consensus

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/ledger"
)

func voter(m *member) raft.Server {
	return raft.Server{ID: serverID(m.id), Address: raft.ServerAddress(address(m.id))}
}

// replace gives the last n seats of four to new members, and waits until the former ones have left.
func (s *siege) replace(n int) {
	seated, want := s.admit(n)
	s.sleep(voterLagFor)
	s.flip()
	s.configured(want, seated...)
	s.sleep(time.Second)
	s.former = slices.Clone(s.members[4-n : 4])
	s.stop(s.former...)
	s.members = seated
}

// admit prepares an epoch in which n members are new. It returns its members, also in the form that configured takes.
func (s *siege) admit(n int) (seated []*member, want string) {
	seats := []int{0, 1, 2, 3}
	for i := range n {
		seats[4-n+i] = 4 + i
	}
	next := epochOf(1, seats...)
	s.next = &next
	for _, m := range s.members {
		m.app.mu.Lock()
		m.app.next = next
		m.app.mu.Unlock()
	}
	for _, i := range seats {
		if i >= 4 {
			m := s.newMember(i)
			m.log = strictLog{newMemoryLog()}
			s.start(m)
			s.submit(s.leader(), fmt.Sprint("admit ", i))
		}
		seated, want = append(seated, s.members[i]), want+fmt.Sprint(i, " ")
	}
	return seated, want
}

func (s *siege) flip() {
	s.submit(s.leader(), "open")
	s.sleep(time.Second)
	s.submit(s.leader(), "flip")
}

// replaced is besiege after n members were replaced.
func replaced(t *testing.T, n int, test func(t *testing.T, s *siege)) {
	virtual(t, 4, Settings{}, func(t *testing.T, c *cluster) {
		s := newSiege(t, c)
		s.replace(n)
		s.corrupt(s.members[0])
		s.stop(s.faulty)
		s.mustPay("before the attack", time.Minute)
		test(t, s)
	})
}

// configure sends an uncommitted configuration.
func (s *siege) configure(to *member, term uint64, servers ...raft.Server) {
	err := s.appendAfter(to, to.settledIndex(), term, false, &raft.Log{Type: raft.LogConfiguration, Term: term, Data: configuration(servers...)})
	if !errors.Is(err, errConfiguration) {
		s.t.Errorf("member %d answered %v", to.n, err)
	}
}

// With two more voters that never answer, three honest members are no majority.
func TestFormerMembersGetNoVoteBack(t *testing.T) {
	for _, restarted := range []bool{false, true} {
		t.Run(fmt.Sprint("restarted=", restarted), func(t *testing.T) {
			replaced(t, 2, func(t *testing.T, s *siege) {
				if restarted {
					for _, m := range s.honest {
						if err := m.raft.Snapshot().Error(); err != nil {
							t.Fatal(err)
						}
					}
					s.stop(s.honest...)
					s.start(s.honest...)
					s.mustPay("after the restart", time.Minute)
				}
				term := s.honest[0].term() + 1
				for _, m := range s.honest {
					s.configure(m, term, append(slices.Clone(m.raft.GetConfiguration().Configuration().Servers), voter(s.former[0]), voter(s.former[1]))...)
				}
				s.recovers(false)
			})
		})
	}
}

// A node that has just started has not applied its log, so its ledger still names the former member.
func TestRestartedNodeTakesNoConfigurationOfAnEarlierEpoch(t *testing.T) {
	replaced(t, 1, func(_ *testing.T, s *siege) {
		m := s.honest[0]
		s.stop(s.honest...)
		s.start(m)
		s.configure(m, m.term()+1, voter(s.members[0]), voter(s.members[1]), voter(s.members[2]), voter(s.former[0]))
		s.start(s.honest[1:]...)
		s.recovers(false)
	})
}

// To such a node, a member that joined later is missing from an epoch, but it has lost no seat.
func TestSnapshotTakesNoVoteFromALaterMember(t *testing.T) {
	replaced(t, 1, func(t *testing.T, s *siege) {
		m := s.honest[0]
		s.stop(s.honest...)
		s.start(m)
		without := configuration(voter(s.members[0]), voter(s.members[1]), voter(s.members[2]))
		if err := m.keepsVoters(without, []ledger.Epoch{s.epoch, *s.next}); !errors.Is(err, errVoters) {
			t.Errorf("while it has its seat: %v", err)
		}
		if err := m.keepsVoters(without, []ledger.Epoch{s.epoch, *s.next, epochOf(2, 0, 1, 2)}); err != nil {
			t.Errorf("after it has left: %v", err)
		}
	})
}

// The new member has the longest log, and needs the vote of a node that still takes it for a non-voter.
func TestNodeThatMissedAPromotionVotesForTheNewMember(t *testing.T) {
	virtual(t, 4, Settings{}, func(t *testing.T, c *cluster) {
		s := newSiege(t, c)
		seated, want := s.admit(1)
		joined := seated[3]
		s.cut(joined, true) // It gets no vote before it has caught up.
		s.flip()
		s.sleep(time.Minute)
		s.stop(s.members[3])
		s.members = seated
		late := seated[slices.IndexFunc(seated, func(m *member) bool { return !m.Leading() })]
		s.cut(late, true)
		s.cut(joined, false)
		s.sleep(time.Minute)
		s.configured(want, s.others(late)...)
		s.mustElect(joined, late)
	})
}

// The node went offline before the new epoch began, so its ledger has the new member only as admitted.
func TestNodeThatMissedAnEpochVotesForTheNewMember(t *testing.T) {
	virtual(t, 4, Settings{}, func(t *testing.T, c *cluster) {
		s := newSiege(t, c)
		seated, want := s.admit(1)
		s.sleep(voterLagFor)
		late := seated[slices.IndexFunc(seated, func(m *member) bool { return !m.Leading() })]
		s.cut(late, true)
		s.flip()
		s.sleep(time.Minute)
		s.stop(s.members[3])
		s.members = seated
		s.configured(want, s.others(late)...)
		s.mustElect(seated[3], late)
	})
}

// mustElect stops one member, gives joined the longest log and reconnects late, whose vote joined then needs.
func (s *siege) mustElect(joined, late *member) {
	s.corrupt(s.others(late)[0])
	s.stop(s.faulty)
	s.sleep(5 * time.Second)
	term := joined.term() + 1
	if err := s.appendAfter(joined, joined.settledIndex(), term, false, &raft.Log{Type: raft.LogNoop, Term: term}); err != nil {
		s.t.Fatal(err)
	}
	s.cut(late, false)
	s.mustPay("with three of four members", recoverWithin)
}
