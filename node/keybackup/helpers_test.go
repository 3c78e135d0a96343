package keybackup

import (
	"log/slog"
	"testing"

	"filippo.io/age"

	"github.com/coffer-network/coffer/node/datadir"
)

const backupPass = "a passphrase of the backup"

var quietLog = slog.New(slog.DiscardHandler)

// computes skips a long single-threaded test under -short. The race detector finds nothing in such a test, and makes it
// ten times as slow.
func computes(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("computes on one goroutine for long")
	}
}

// writeBackup writes a backup of the stopped node in dir, with an empty node.toml.
func writeBackup(dir, path string, passphrase []byte, to ...age.Recipient) (BackupHeader, error) {
	g, err := datadir.LoadGenesis(dir)
	if err != nil {
		return BackupHeader{}, err
	}
	keys, identity, err := datadir.OpenKeystore(dir, passphrase, nil)
	if err != nil {
		return BackupHeader{}, err
	}
	defer keys.Close()
	h, sealed, err := Seal(keys, identity, g, nil, true, to)
	if err != nil {
		return h, err
	}
	return h, WriteNewFile(path, sealed)
}
