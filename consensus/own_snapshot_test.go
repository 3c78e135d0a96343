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
