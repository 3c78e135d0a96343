package datadir

import (
	"github.com/coffer-network/coffer/tss/keystore"
)

// RaftMarks stores the Raft mark of package consensus in the keystore, where it survives the loss
// of the log.
type RaftMarks struct{ Keys *keystore.Keystore }

func (m RaftMarks) SaveRaftMark(b []byte) error   { return m.Keys.Put("raft-mark", b) }
func (m RaftMarks) LastRaftMark() ([]byte, error) { return m.Keys.Get("raft-mark") }
