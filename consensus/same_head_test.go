package consensus

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/coffer-network/coffer/ledger"
)

// placeTwice gives the honest members the same command, the first of them one entry earlier.
func (s *siege) placeTwice() {
	s.sleep(time.Second / 2) // between two clocks
	term := s.honest[0].term() + 1
	plan := ledger.Marshal([][]byte{[]byte("plan twice")})
	s.commit(s.honest[0], term, &raft.Log{Data: plan})
	time.Sleep(time.Millisecond)
	for _, m := range s.honest[1:] {
		s.commit(m, term+1, &raft.Log{Type: raft.LogNoop}, &raft.Log{Data: plan})
	}
	time.Sleep(time.Second / 2)
}

func TestSameHeadAtALaterIndexConfirmsNothing(t *testing.T) {
	besiege(t, func(t *testing.T, s *siege) {
		s.placeTwice()
		if m := s.honest[0]; m.Promise().Height == m.Height() {
			t.Errorf("height %d is promised at index %d, where nobody else has it", m.Height(), m.Promise().Index)
		}
		s.recovers(false)
	})
}
