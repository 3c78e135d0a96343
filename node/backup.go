package node

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"filippo.io/age"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/datadir"
	"github.com/coffer-network/coffer/node/internal/keybackup"
)

// Package keybackup defines and documents the types and errors of backups, restores and drills.
type (
	BackupHeader   = keybackup.BackupHeader
	BackupKey      = keybackup.BackupKey
	Witness        = keybackup.Witness
	RestoreOptions = keybackup.RestoreOptions
	DrillOptions   = keybackup.DrillOptions
	DrillResult    = keybackup.DrillResult
	DrilledAt      = keybackup.DrilledAt
)

var (
	ErrBackupKey = keybackup.ErrBackupKey // neither passphrase nor identity opens the backup
	ErrBackup    = keybackup.ErrBackup    // the file is damaged, or is not a backup
	ErrNotHeld   = keybackup.ErrNotHeld   // the node holds no active key share
	ErrBackupOld = keybackup.ErrBackupOld // the ledger is past the epoch after the backup's
	ErrLive      = keybackup.ErrLive      // a node with the backup's identity is running
	ErrDrillName = keybackup.ErrDrillName // the backup was already used in a drill of this name
)

// Backup writes the backup of the node in dir to path, which must not exist, for
// whoever holds a recipient's key. The keystore's passphrase opens the keystore and
// nothing else.
func Backup(dir, path string, passphrase []byte, to ...age.Recipient) (BackupHeader, error) {
	if err := keybackup.MayWrite(path); err != nil {
		return BackupHeader{}, err
	}
	if runs(dir) {
		return backupRunning(dir, path, passphrase, to)
	}
	g, err := LoadGenesis(dir)
	if err != nil {
		return BackupHeader{}, err
	}
	ks, key, err := datadir.OpenKeystore(dir, passphrase, nil)
	if err != nil {
		return BackupHeader{}, err
	}
	defer ks.Close()
	file, err := os.ReadFile(filepath.Join(dir, "node.toml"))
	if err != nil {
		return BackupHeader{}, fmt.Errorf("read configuration: %w", err)
	}
	h, out, err := keybackup.Seal(ks, key, g, file, true, to)
	if err != nil {
		return h, err
	}
	if err := keybackup.WriteNewFile(path, out); err != nil {
		return h, err
	}
	return h, noteCovered(ks, coveredByCommand, coveredBy(h, ledger.Hash{}, ""))
}

// ReadBackupHeader reads the unencrypted header of a backup without verifying it.
func ReadBackupHeader(path string) (BackupHeader, error) { return keybackup.ReadBackupHeader(path) }

// VerifyBackup decrypts a backup and checks its header, its identity and each of its key shares.
func VerifyBackup(path string, by ...age.Identity) (BackupHeader, error) {
	return keybackup.VerifyBackup(path, by...)
}

// Restore recreates the node of a backup in an empty directory. The node does not sign, approve or
// vote until the next resharing.
func Restore(path string, o RestoreOptions, by ...age.Identity) (BackupHeader, error) {
	return keybackup.Restore(path, o, by...)
}

// Drill makes a test signature with every key of a backup, together with m-1 other operators. It
// never opens the node's own keystore.
func Drill(ctx context.Context, path string, o DrillOptions, by ...age.Identity) (DrillResult, error) {
	return keybackup.Drill(ctx, path, o, by...)
}
