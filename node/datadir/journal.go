package datadir

import (
	"bytes"
	"fmt"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/tss/keystore"
)

// Journal is the record of a node's open journal, in its keystore and in its backups. Every other
// journal of the node counts as closed. The zero value means that the node has none.
type Journal struct {
	ID          string `cbor:"1,keyasint"`
	Location    string `cbor:"2,keyasint"` // where the node last used it
	Credentials string `cbor:"3,keyasint"` // the path of the file, never its content
}

// The names of the keystore's records.
const (
	journalName         = "journal"
	unmarkedJournalName = "journal-unmarked"  // the last ID that could not be marked closed
	backedUpJournalName = "journal-backed-up" // the ID that the newest backup names
)

// ReadJournal returns the journal that the keystore names.
func ReadJournal(ks *keystore.Keystore) (j Journal, err error) {
	b, err := ks.Get(journalName)
	if err == nil && len(b) > 0 {
		err = ledger.Unmarshal(b, &j)
	}
	if err != nil {
		return Journal{}, fmt.Errorf("read the keystore's record of the journal: %w", err)
	}
	return j, nil
}

// SaveJournal replaces the journal that the keystore names.
func SaveJournal(ks *keystore.Keystore, j Journal) error {
	return ks.Put(journalName, ledger.Marshal(j))
}

// NoteUnmarkedJournal records that a journal is being closed although it is unreachable.
func NoteUnmarkedJournal(ks *keystore.Keystore, id string) error {
	if err := ks.Put(backedUpJournalName, ledger.Marshal(id)); err != nil {
		return err
	}
	return ks.Put(unmarkedJournalName, ledger.Marshal(id))
}

// NoteJournalBackup records that a backup was stored which names the journal id, or none.
func NoteJournalBackup(ks *keystore.Keystore, id string) error {
	if b, err := ks.Get(backedUpJournalName); err != nil || len(b) == 0 {
		return err
	}
	return ks.Put(backedUpJournalName, ledger.Marshal(id))
}

// ClosureNeedsBackup reports whether the newest backup still names a journal that could not be marked closed.
func ClosureNeedsBackup(ks *keystore.Keystore) (bool, error) {
	unmarked, err := ks.Get(unmarkedJournalName)
	if err != nil || len(unmarked) == 0 {
		return false, err
	}
	backedUp, err := ks.Get(backedUpJournalName)
	return bytes.Equal(unmarked, backedUp), err
}
