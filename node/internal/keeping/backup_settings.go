package keeping

import (
	"strings"
	"unicode"

	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/tomlfile"
	"github.com/coffer-network/coffer/tss/keystore"
)

// SettingsToBackUp returns the node.toml that belongs in a backup, given its text and the journal that it names. A backup
// is outdated if it holds any other. A running node passes the text that it has accepted, so an edit with a mistake
// never reaches a backup.
//
// While the text names another journal than the open one, the result names the open one. The new location may hold a
// mere copy, which a recovery would take for a witness.
func SettingsToBackUp(text []byte, journal string, ks *keystore.Keystore) ([]byte, error) {
	open, err := datadir.ReadJournal(ks)
	if err != nil || open.ID == "" || open.Location == journal {
		return text, err
	}
	set := func(text []byte) ([]byte, error) {
		text, err := tomlfile.Set(text, "backup_to", "journal", open.Location)
		if err != nil {
			return nil, err
		}
		return tomlfile.Set(text, "backup_to", "journal_credentials", open.Credentials)
	}
	if changed, err := set(text); err == nil {
		return changed, nil
	}
	// The file of a stopped node can be unreadable, which must not cost the key shares their backup.
	const note = "# This file could not be read when the backup was made. Correct the lines that follow, and uncomment them.\n"
	return set([]byte(note + "# " + strings.Join(strings.Split(strings.Map(printable, string(text)), "\n"), "\n# ") + "\n"))
}

// printable drops the characters that a comment cannot hold. strings.Map also replaces invalid UTF-8.
func printable(r rune) rune {
	if unicode.IsControl(r) && r != '\n' && r != '\t' {
		return -1
	}
	return r
}

func (b *Backups) settingsToBackUp() ([]byte, error) {
	text, to := b.accepted()
	return SettingsToBackUp(text, to.Journal, b.keys)
}
