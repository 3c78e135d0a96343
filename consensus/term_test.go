package consensus

import (
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// The member claims a new term whenever the follower is about to give it up.
func TestNewTermsHoldNoFollower(t *testing.T) {
	besiege(t, func(t *testing.T, s *siege) {
		s.mustPay("before the attack", recoverWithin)
		m := s.honest[slices.IndexFunc(s.honest, func(m *member) bool { return !m.Leading() })]
		var term uint64
		var began time.Time
		repeat(t, func() {
			live := m.live.Load()
			if live == nil {
				return
			}
			if time.Since(began) >= idleElections*DefaultSettings.ElectionTimeout {
				term, began = live.raft.CurrentTerm()+1, time.Now()
			}
			live.fence.handle(raft.RPC{Command: &raft.AppendEntriesRequest{RPCHeader: s.faulty.header(), Term: term}, RespChan: make(chan raft.RPCResponse, 1)})
		})
		s.sleep(time.Second)
		for range 3 {
			s.mustPay("during the attack", 2*time.Minute)
			s.sleep(time.Minute)
		}
	})
}

// An attack on elections can get an honest leader shunned. The follower then hears only one of the two members
// that have no leader.
func TestFollowerThatShunsAnHonestMemberIsNotHeld(t *testing.T) {
	besiege(t, func(t *testing.T, s *siege) {
		s.mustPay("before the attack", recoverWithin)
		followers := slices.DeleteFunc(slices.Clone(s.honest), func(m *member) bool { return m.Leading() })
		held, shunned := followers[0], followers[1]
		held.grieve.mu.Lock()
		held.grieve.shun(shunned.id, ReasonLag, time.Now())
		held.grieve.mu.Unlock()
		claim := &raft.AppendEntriesRequest{RPCHeader: s.faulty.header(), Term: held.term() + 1}
		repeat(t, func() {
			if live := held.live.Load(); live != nil {
				live.fence.handle(raft.RPC{Command: claim, RespChan: make(chan raft.RPCResponse, 1)})
			}
		})
		s.sleep(time.Second)
		s.mustPay("during the attack", shunFor/2)
	})
}
