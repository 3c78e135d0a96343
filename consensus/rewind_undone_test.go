package consensus

import (
	"errors"
	"math"
	"testing"

	"github.com/hashicorp/raft"
)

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
