package node

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"filippo.io/age"

	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/internal/datadir"
	"github.com/coffer-network/coffer/node/internal/keybackup"
	"github.com/coffer-network/coffer/node/internal/localsocket"
	"github.com/coffer-network/coffer/tss/keystore"
)

// A keystore is open in one process. So the backup of a node that runs is made by itself:
//
//	command  knows the passphrase, proves that to the node, names a key made for this one backup
//	node     seals the backup to that key, into its own directory
//	command  seals it anew, to the operator's recipients, where he wants it
//
// Who can open the control socket and does not know the passphrase gets nothing, and the
// passphrase never leaves the command.

// sealedFile is what the node leaves for the command. One that nobody fetched is replaced
// by the next; nobody has its key any more.
const sealedFile = "backup.sealed"

// backupWithin bounds what the command waits for.
const backupWithin = time.Minute

// ErrRunning: the node runs, and its program cannot make its own backup.
var ErrRunning = errors.New("backup: the node is running: stop it first")

// runs reports whether a node runs in dir.
func runs(dir string) bool {
	c, err := localsocket.Dial(context.Background(), filepath.Join(dir, client.ControlSocket))
	if err != nil {
		return false
	}
	return c.Close() == nil
}

// backupRunning has the node that runs in dir make its backup.
func backupRunning(dir, path string, passphrase []byte, to []age.Recipient) (h BackupHeader, err error) {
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
		if p, ok := errors.AsType[*client.Problem](err); ok && p.Status == 404 {
			return h, ErrRunning
		}
		return h, fmt.Errorf("backup: the running node returned an error: %w", err)
	}
	sealed := filepath.Join(dir, sealedFile)
	defer os.Remove(sealed)
	h, header, body, err := keybackup.Split(sealed)
	if err != nil {
		return h, err
	}
	r, err := age.Decrypt(bytes.NewReader(body), once)
	if err != nil { // it is of another command
		return h, fmt.Errorf("backup: another backup was requested at the same time, try again: %w", err)
	}
	plain, err := io.ReadAll(io.LimitReader(r, keybackup.MaxBytes))
	if err != nil {
		return h, fmt.Errorf("%w: %w", ErrBackup, err)
	}
	defer clear(plain)
	out, err := keybackup.Pack(header, plain, to)
	if err != nil {
		return h, err
	}
	if err := keybackup.WriteNewFile(path, out); err != nil {
		return h, err
	}
	if err := giveOrder(ctx, dir, "/backed-up", new(struct{})); err != nil && !errors.Is(err, errOldNode) {
		return h, fmt.Errorf("backup: the file was written, but the node could not be notified: %w", err)
	}
	return h, nil
}

// backedUp notes that the command has the backup that was sealed for it where its operator
// wants it.
func (b *backups) backedUp() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.sealed.Shares) == 0 {
		return errors.New("no backup was requested")
	}
	b.command = b.sealed
	return noteCovered(b.keys, coveredByCommand, b.command)
}

// sealTo seals this node's backup to a recipient, into its own directory, for a caller who
// knows the keystore's passphrase.
func (b *backups) sealTo(recipient, proof string) error {
	said, err := hex.DecodeString(proof)
	if err != nil || !b.keys.Proven([]byte(recipient), said) {
		return errors.New("wrong keystore passphrase")
	}
	to, err := age.ParseX25519Recipient(recipient)
	if err != nil {
		return errors.New("the recipient must be an age public key")
	}
	h, out, err := b.seal(true, to)
	if err != nil {
		return err
	}
	b.mu.Lock()
	b.sealed = coveredBy(h, ledger.Hash{}, "")
	b.mu.Unlock()
	return atomicfile.Write(filepath.Join(b.cfg.Dir, sealedFile), out)
}

// seal packs the backup of a node that runs; all as keybackup.Seal.
func (b *backups) seal(all bool, to ...age.Recipient) (BackupHeader, []byte, error) {
	file, err := os.ReadFile(filepath.Join(b.cfg.Dir, "node.toml"))
	if err != nil {
		return BackupHeader{}, nil, fmt.Errorf("read configuration: %w", err)
	}
	g, err := LoadGenesis(b.cfg.Dir)
	if err != nil {
		return BackupHeader{}, nil, err
	}
	return keybackup.Seal(b.keys, b.key, g, file, all, to)
}
