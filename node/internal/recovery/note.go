package recovery

import (
	"errors"

	"github.com/coffer-network/coffer/consensus/raftlog"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/tss/keystore"
)

// QuenchNote is the keystore's. A node whose operator signed a Quench does not run before it
// has begun there; one that was restored takes part again since.
type QuenchNote struct {
	Signed *ledger.Approval `cbor:"1,keyasint,omitempty"`
	Term   uint64           `cbor:"2,keyasint,omitempty"` // with which the new log begins; 0: there is none yet
	Begun  bool             `cbor:"3,keyasint,omitempty"` // the node has started with it
}

// QuenchName is the keystore record that holds the note.
const QuenchName = "quench"

// ReadQuenchNote returns the zero value if the keystore has no note.
func ReadQuenchNote(keys *keystore.Keystore) (q QuenchNote, err error) {
	b, err := keys.Get(QuenchName)
	if err != nil || len(b) == 0 {
		return q, err
	}
	return q, ledger.Unmarshal(b, &q)
}

// Quenched says whether this node began anew by a Quench: then a restored seat takes part
// again, since nobody expects anything of it from before. An error says that it may not run.
func Quenched(keys *keystore.Keystore, log *raftlog.Store) (bool, error) {
	note, err := ReadQuenchNote(keys)
	if err != nil || note.Begun || note == (QuenchNote{}) {
		return note.Begun, err
	}
	term, err := log.GetUint64([]byte("CurrentTerm")) // raft's name for it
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
