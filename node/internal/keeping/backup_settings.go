package keeping

import (
	"errors"

	"github.com/coffer-network/coffer/node/internal/datadir"
	"github.com/coffer-network/coffer/node/internal/tomlfile"
	"github.com/coffer-network/coffer/tss/keystore"
)

// SettingsToBackUp returns the node.toml that belongs in a backup, given its text and the journal that it names. A backup
// is outdated if it holds any other. A running node passes the text that it has accepted, so an edit with a mistake
// never reaches a backup.
//
// While the text names another journal than the open one, the result names the open one. The new location may hold a
// mere copy, which a recovery would take for a witness.
func SettingsToBackUp(text []byte, journal string, ks *keystore.Keystore) ([]byte, error) {
	if text == nil {
		return nil, errors.New("the node was started without a node.toml")
	}
	open, err := datadir.ReadJournal(ks)
	if err != nil || open.ID == "" || open.Location == journal {
		return text, err
	}
	if text, err = tomlfile.Set(text, "backup_to", "journal", open.Location); err != nil {
		return nil, err
	}
	return tomlfile.Set(text, "backup_to", "journal_credentials", open.Credentials)
}

func (b *Backups) settingsToBackUp() ([]byte, error) {
	text, to := b.accepted()
	return SettingsToBackUp(text, to.Journal, b.keys)
}
