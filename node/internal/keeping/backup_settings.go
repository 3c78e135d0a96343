package keeping

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/coffer-network/coffer/node/internal/config"
	"github.com/coffer-network/coffer/node/internal/datadir"
	"github.com/coffer-network/coffer/node/internal/tomlfile"
	"github.com/coffer-network/coffer/tss/keystore"
)

// BackupSettings returns the content of node.toml in dir, and the version of it that belongs in a backup.
//
// They differ while the file names another journal than the one that the node has open, as it does before a reload. The
// new location may hold a mere copy, which a recovery would take for a witness. The backup therefore names the open one.
func BackupSettings(dir string, ks *keystore.Keystore) (file, forBackup []byte, err error) {
	if file, err = os.ReadFile(filepath.Join(dir, "node.toml")); err != nil {
		return nil, nil, fmt.Errorf("read configuration: %w", err)
	}
	open, err := datadir.ReadJournal(ks)
	if err != nil || open.ID == "" {
		return file, file, err
	}
	cfg, err := config.Load(dir)
	if err == nil && cfg.BackupTo.Journal == open.Location {
		return file, file, nil
	}
	if forBackup, err = tomlfile.Set(file, "backup_to", "journal", open.Location); err == nil {
		forBackup, err = tomlfile.Set(forBackup, "backup_to", "journal_credentials", open.Credentials)
	}
	if err != nil { // The error is left out, because the public status shows this one.
		return nil, nil, errors.New("node.toml is invalid: run `coffer node start --check` for the cause")
	}
	return file, forBackup, nil
}

// lacksSettings reports whether node.toml has changed since a backup. An invalid file does not count, because a node
// could not start from its backup.
func (b *Backups) lacksSettings(c covered) bool {
	settings, err := os.ReadFile(filepath.Join(b.dir, "node.toml"))
	if sum := sha256.Sum256(settings); err != nil || bytes.Equal(sum[:], c.Config) {
		return false
	}
	cfg, err := config.Load(b.dir)
	if err != nil {
		return false
	}
	g, err := datadir.LoadGenesis(b.dir)
	return err == nil && cfg.Validate(g) == nil
}
