package keeping

import (
	"encoding/hex"
	"errors"
	"path/filepath"

	"filippo.io/age"
	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/keybackup"
	"github.com/coffer-network/coffer/tss/keystore"
)

// SealedFile is the file in the data directory that SealTo writes for coffer node backup. If the command does not
// collect it, the next one replaces it; its key no longer exists.
const SealedFile = "backup.sealed"

// BackedUp records that coffer node backup has stored the backup that SealTo last sealed.
func (b *Backups) BackedUp() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.sealed.Shares) == 0 {
		return errors.New("no backup was requested")
	}
	b.command = b.sealed
	return noteCovered(b.keys, coveredByCommand, b.command)
}

// SealTo encrypts a backup to an age public key and writes it to SealedFile. proof is the caller's hexadecimal
// proof that they know the keystore's passphrase.
func (b *Backups) SealTo(recipient, proof string) error {
	said, err := hex.DecodeString(proof)
	if err != nil || !b.keys.Proven([]byte(recipient), said) {
		return errors.New("wrong keystore passphrase")
	}
	to, err := age.ParseX25519Recipient(recipient)
	if err != nil {
		return errors.New("the recipient must be an age public key")
	}
	c, out, err := b.seal(true, to)
	if err != nil {
		return err
	}
	b.mu.Lock()
	b.sealed = c
	b.mu.Unlock()
	return atomicfile.Write(filepath.Join(b.dir, SealedFile), out)
}

// seal returns an encrypted backup of the running node, and its record. keybackup.Seal describes the argument all.
func (b *Backups) seal(all bool, to ...age.Recipient) (covered, []byte, error) {
	settings, err := b.settingsToBackUp()
	if err != nil {
		return covered{}, nil, err
	}
	g, err := datadir.LoadGenesis(b.dir)
	if err != nil {
		return covered{}, nil, err
	}
	h, out, err := keybackup.Seal(b.keys, b.key, g, settings, all, to)
	return coveredBy(h, settings), out, err
}

// NoteBackup records in a stopped node's keystore that the operator has made a backup by command. settings is the
// content of node.toml in that backup.
func NoteBackup(ks *keystore.Keystore, h keybackup.BackupHeader, settings []byte) error {
	return noteCovered(ks, coveredByCommand, coveredBy(h, settings))
}
