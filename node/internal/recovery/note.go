package recovery

import (
	"errors"

	"github.com/coffer-network/coffer/consensus/raftlog"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/tss/keystore"
)

// QuenchNote is the keystore's record of a disaster recovery. A node whose operator has signed a recovery
// does not run until it has the new log. A node restored from a backup takes part again after that.
type QuenchNote struct {
	Signed *ledger.Approval `cbor:"1,keyasint,omitempty"`
	Term   uint64           `cbor:"2,keyasint,omitempty"` // the first term of the new log; 0 until that log exists
	Begun  bool             `cbor:"3,keyasint,omitempty"` // the node has started on the new log
}

// QuenchName is the name of the keystore record that holds the QuenchNote.
const QuenchName = "quench"

// ReadQuenchNote returns the zero value if the keystore has no note.
func ReadQuenchNote(keys *keystore.Keystore) (q QuenchNote, err error) {
	b, err := keys.Get(QuenchName)
	if err != nil || len(b) == 0 {
		return q, err
	}
	return q, ledger.Unmarshal(b, &q)
}

// Quenched reports whether this node has restarted from a disaster recovery. A restored member may then take
// part again, because its earlier approvals no longer bind it. An error means that the node must not run.
func Quenched(keys *keystore.Keystore, log *raftlog.Store) (bool, error) {
	note, err := ReadQuenchNote(keys)
	if err != nil || note.Begun || note == (QuenchNote{}) {
		return note.Begun, err
	}
	term, err := log.GetUint64([]byte("CurrentTerm")) // the key that Raft uses
	if err != nil && err.Error() != "not found" {
		return false, err
	}
	if note.Term == 0 || term < note.Term {
		return false, errors.New("this node's operator signed a disaster recovery, so the node cannot run on its old history: " +
			"run `coffer node disaster-recovery` with the other members' signatures to complete the recovery")
	}
	note.Begun = true
	return true, keys.Put(QuenchName, ledger.Marshal(note))
}
