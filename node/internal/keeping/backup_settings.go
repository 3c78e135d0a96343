package keeping

import (
	"bytes"
	"crypto/sha256"
	"os"
	"path/filepath"

	"github.com/coffer-network/coffer/node/internal/config"
	"github.com/coffer-network/coffer/node/internal/datadir"
)

// lacksSettings reports whether node.toml has changed since a backup.
//
// Two kinds of change do not count yet. A node could not start from a backup of an invalid file. A backup that names a
// journal's new location before a reload could make a recovery trust a copy that the node never wrote to.
func (b *Backups) lacksSettings(c covered) bool {
	settings, err := os.ReadFile(filepath.Join(b.dir, "node.toml"))
	if sum := sha256.Sum256(settings); err != nil || bytes.Equal(sum[:], c.Config) {
		return false
	}
	cfg, err := config.Load(b.dir)
	if err != nil || cfg.BackupTo.Journal != b.target().Journal {
		return false
	}
	g, err := datadir.LoadGenesis(b.dir)
	return err == nil && cfg.Validate(g) == nil
}
