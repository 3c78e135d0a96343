package node

import (
	"bytes"
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"filippo.io/age"
	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/internal/keeping"
	"github.com/coffer-network/coffer/node/internal/localsocket"
	"github.com/coffer-network/coffer/node/keybackup"
	"github.com/coffer-network/coffer/tss/keystore"
)

// Backup writes the backup of the node in dir to path, which must not exist, for
// whoever holds a recipient's key. The keystore's passphrase opens the keystore and
// nothing else.
func Backup(dir, path string, passphrase []byte, to ...age.Recipient) (keybackup.BackupHeader, error) {
	if err := userfile.New.Check(path); err != nil {
		return keybackup.BackupHeader{}, err
	}
	if runs(dir) {
		return backupRunning(dir, path, passphrase, to)
	}
	g, err := datadir.LoadGenesis(dir)
	if err != nil {
		return keybackup.BackupHeader{}, err
	}
	ks, key, err := datadir.OpenKeystore(dir, passphrase, nil)
	if err != nil {
		return keybackup.BackupHeader{}, err
	}
	defer ks.Close()
	text, err := os.ReadFile(filepath.Join(dir, "node.toml"))
	if err != nil {
		return keybackup.BackupHeader{}, fmt.Errorf("read configuration: %w", err)
	}
	if plain, err := typed.File(text); err == nil { // A running node reads the file this way too.
		text = plain
	}
	cfg, _ := config.Load(dir) // The key shares matter more than a mistake in the settings, which then name no journal.
	settings, err := keeping.SettingsToBackUp(text, cfg.BackupTo.Journal, ks)
	if err != nil {
		return keybackup.BackupHeader{}, err
	}
	h, out, err := keybackup.Seal(ks, key, g, settings, true, to)
	if err != nil {
		return h, err
	}
	if err := keybackup.WriteNewFile(path, out); err != nil {
		return h, err
	}
	return h, keeping.NoteBackup(ks, h, settings)
}

// Only one process can open a keystore, so a running node makes its own backup. The command proves to the node that
// it knows the passphrase, and names a single-use key. The node encrypts the backup to that key in its data
// directory, and the command encrypts it again to the operator's recipients.
//
// Access to the control socket is not enough without the passphrase, which never leaves the command.

// backupWithin bounds how long the command waits for the node.
const backupWithin = time.Minute

// runs reports whether a node runs in dir.
func runs(dir string) bool {
	c, err := localsocket.Dial(context.Background(), filepath.Join(dir, client.ControlSocket))
	if err != nil {
		return false
	}
	return c.Close() == nil
}

// backupRunning obtains a backup from the node that runs in dir.
func backupRunning(dir, path string, passphrase []byte, to []age.Recipient) (h keybackup.BackupHeader, err error) {
	once, err := age.GenerateX25519Identity()
	if err != nil {
		return h, err
	}
	id, err := datadir.ReadIdentity(dir)
	if err != nil {
		return h, err
	}
	recipient := once.Recipient().String()
	proof, err := keystore.Prove(filepath.Join(dir, "keystore"), passphrase, id, []byte(recipient))
	if err != nil {
		return h, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), backupWithin)
	defer cancel()
	if err := client.NewControl(dir).Backup(ctx, recipient, hex.EncodeToString(proof)); err != nil {
		return h, fmt.Errorf("backup: the running node returned an error: %w", err)
	}
	sealed := filepath.Join(dir, keeping.SealedFile)
	defer os.Remove(sealed)
	h, header, body, err := keybackup.Split(sealed)
	if err != nil {
		return h, err
	}
	r, err := age.Decrypt(bytes.NewReader(body), once)
	if err != nil { // the file was sealed for another command
		return h, fmt.Errorf("backup: another backup was requested at the same time, try again: %w", err)
	}
	plain, err := io.ReadAll(io.LimitReader(r, keybackup.MaxBytes))
	if err != nil {
		return h, fmt.Errorf("%w: %w", keybackup.ErrBackup, err)
	}
	defer clear(plain)
	out, err := keybackup.Pack(header, plain, to)
	if err != nil {
		return h, err
	}
	if err := keybackup.WriteNewFile(path, out); err != nil {
		return h, err
	}
	if err := giveOrder(ctx, dir, "/backed-up", new(struct{})); err != nil {
		return h, fmt.Errorf("backup: the file was written, but the node could not be notified: %w", err)
	}
	return h, nil
}
