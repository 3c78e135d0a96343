package consensus

import (
	"bytes"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// slowLog takes a while for each write.
type slowLog struct{ Store }

func (l slowLog) StoreLogs(es []*raft.Log) error {
	time.Sleep(10 * time.Millisecond)
	return l.Store.StoreLogs(es)
}

// The second request arrives while raft is still writing the entry that the first one commits.
func TestRequestIsCheckedAfterTheOneBefore(t *testing.T) {
	besiege(t, func(t *testing.T, s *siege) {
		m := s.honest[0]
		s.stop(m)
		m.log = slowLog{m.log}
		s.start(m)
		s.cut(m, true)
		last, term := m.settledIndex(), m.term()+10
		done := make(chan error)
		go func() { done <- s.appendAfter(m, last, term, true, &raft.Log{Type: raft.LogNoop, Term: term}) }()
		time.Sleep(time.Millisecond)
		err := s.appendAfter(m, last, term+1, false, &raft.Log{Term: term + 1, Data: []byte("x")})
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		if got, _ := m.termAt(last + 1); got != term {
			t.Errorf("the committed entry was replaced, and the answer was %v", err)
		}
	})
}

// The download ends while raft is still writing entries that reach beyond the snapshot. Raft would
// delete them, keep their last index in memory, and panic when they are called committed.
func TestSnapshotIsCheckedAfterTheEntriesBefore(t *testing.T) {
	behindSnapshot(t, func(t *testing.T, s *siege, m *member, stream []byte, offer func(io.Reader, int) error) {
		l := s.leader()
		s.corrupt(l)
		r, w := io.Pipe()
		installed := make(chan error)
		go func() { installed <- offer(io.MultiReader(r, bytes.NewReader(stream)), len(stream)) }()
		time.Sleep(time.Millisecond)
		es := make([]*raft.Log, maxAppendEntries)
		for i := range es {
			es[i] = &raft.Log{Type: raft.LogNoop, Term: l.term()}
		}
		time.AfterFunc(time.Millisecond, func() { w.Close() })
		if err := s.appendAfter(m, m.fence.lastIndex(), l.term(), false, es...); err != nil {
			t.Fatal(err)
		}
		err := <-installed
		last := es[len(es)-1].Index
		if m.fence.lastIndex() != last {
			t.Errorf("raft's log ends at %d, the store's at %d, and the answer was %v", m.raft.LastIndex(), m.fence.lastIndex(), err)
		}
		if err := m.rpc(l, &raft.AppendEntriesRequest{RPCHeader: l.header(), Term: l.term(), PrevLogEntry: last, PrevLogTerm: l.term(), LeaderCommitIndex: last}); err != nil {
			t.Error(err)
		}
	})
}
