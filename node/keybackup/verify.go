package keybackup

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"

	"filippo.io/age"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/tss"
)

// VerifyBackup decrypts a backup and checks it without starting anything: header
// and content belong together, the identity is the header's, and each KeyShare
// is checked against the public commitments of its epoch.
func VerifyBackup(path string, by ...age.Identity) (BackupHeader, error) {
	h, c, err := openBackup(path, by)
	if err != nil {
		return h, err
	}
	c.wipe()
	return h, nil
}

// ReadJournal decrypts a backup, and returns the journal that it names, if any, and its genesis.
func ReadJournal(path string, by ...age.Identity) (j datadir.Journal, g ledger.Genesis, err error) {
	_, c, err := openBackup(path, by)
	if err != nil {
		return j, g, err
	}
	defer c.wipe()
	if c.Journal != nil {
		j = *c.Journal
	}
	g, err = c.genesis()
	return j, g, err
}

func openBackup(path string, by []age.Identity) (h BackupHeader, c *backupContent, err error) {
	h, header, sealed, err := Split(path)
	if err != nil {
		return h, nil, err
	}
	r, err := age.Decrypt(bytes.NewReader(sealed), by...)
	if err != nil {
		var none *age.NoIdentityMatchError
		if errors.As(err, &none) {
			return h, nil, ErrBackupKey
		}
		return h, nil, fmt.Errorf("%w: %w", ErrBackup, err)
	}
	plain, err := io.ReadAll(io.LimitReader(r, MaxBytes))
	if err != nil {
		return h, nil, fmt.Errorf("%w: %w", ErrBackup, err)
	}
	defer clear(plain)
	c, err = decodeBackup(h, header, plain)
	return h, c, err
}

// decodeBackup decodes the decrypted content of a backup and checks it as a restore does.
func decodeBackup(h BackupHeader, header, plain []byte) (*backupContent, error) {
	c := new(backupContent)
	if err := ledger.Unmarshal(plain, c); err != nil {
		return nil, fmt.Errorf("%w: the content cannot be decoded", ErrBackup) // The decoder's error might quote secrets.
	}
	if err := c.check(h, header); err != nil {
		c.wipe()
		return nil, err
	}
	return c, nil
}

func (c *backupContent) check(h BackupHeader, header []byte) error {
	if sha256.Sum256(header) != c.Header {
		return fmt.Errorf("%w: the header was modified", ErrBackup)
	}
	if len(c.Seed) != ed25519.SeedSize {
		return fmt.Errorf("%w: the identity key is invalid", ErrBackup)
	}
	key := ed25519.NewKeyFromSeed(c.Seed)
	defer clear(key)
	if ledger.MemberID(key.Public().(ed25519.PublicKey)) != h.Node {
		return fmt.Errorf("%w: the identity key does not belong to member %s", ErrBackup, h.Node)
	}
	g, err := c.genesis()
	if err != nil {
		return err
	}
	if g.Hash() != h.Cluster {
		return fmt.Errorf("%w: the genesis belongs to another cluster", ErrBackup)
	}
	if len(c.Shares) == 0 || len(c.Shares) != len(h.Keys) {
		return fmt.Errorf("%w: it holds %d key shares, but its header lists %d", ErrBackup, len(c.Shares), len(h.Keys))
	}
	pubs := map[string][]byte{}
	signs := map[string]bool{}
	for i := range c.Shares {
		s, k := &c.Shares[i], h.Keys[i]
		if k.InForce && signs[k.Key] {
			return fmt.Errorf("%w: two key shares of %s are active", ErrBackup, k.Key)
		}
		if k.InForce {
			signs[k.Key] = true
		}
		k.InForce = false // A key share does not record this.
		if !bytes.Equal(ledger.Marshal(backupKey(*s)), ledger.Marshal(k)) {
			return fmt.Errorf("%w: key share %s does not match the header", ErrBackup, s.ID)
		}
		if p := pubs[s.ID.Key]; p != nil && !bytes.Equal(p, s.Pub) {
			return fmt.Errorf("%w: key %s has two public keys", ErrBackup, s.ID.Key)
		}
		pubs[s.ID.Key] = s.Pub
		if err := tss.Audit(s, h.Cluster, tss.PartyID(h.Node)); err != nil {
			return fmt.Errorf("%w: key share %s: %w", ErrBackup, s.ID, err)
		}
	}
	if len(signs) == 0 && !stagedOnly(h.Epoch, c.ids()) {
		return fmt.Errorf("%w: it holds no active key share", ErrBackup)
	}
	return nil
}
