package keybackup

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"filippo.io/age"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/tss/keystore"
)

// A backup is one file:
//
//	"coffer-backup/1\n" ‖ 4 bytes, big-endian: length of the header ‖ header, CBOR ‖ age file over the content, CBOR
//
// The header is not encrypted, so that an operator can tell files apart without the passphrase. It is authenticated
// only by its hash in the content.
const (
	backupMagic = "coffer-backup/1\n"
	// MaxBytes allows for ten key shares of 50 KiB, and 100 bytes for each joined session.
	MaxBytes        = 64 << 20
	maxBackupHeader = 64 << 10
)

var (
	// ErrBackupKey means that no passphrase or identity decrypts the backup.
	ErrBackupKey = errors.New("backup: wrong passphrase or identity")
	// ErrBackup means that the file is damaged or is not a backup.
	ErrBackup = errors.New("backup: the file is damaged or invalid")
	// ErrNotHeld means that the node lacks a key share that it needs for signing.
	ErrNotHeld = errors.New("backup: this node holds no active key share")
)

// BackupHeader is the unencrypted description of a backup.
type BackupHeader struct {
	Cluster ledger.Hash     `cbor:"1,keyasint" json:"cluster"` // genesis hash
	Name    string          `cbor:"2,keyasint" json:"name"`    // of the cluster
	Node    ledger.MemberID `cbor:"3,keyasint" json:"node"`
	Epoch   uint64          `cbor:"4,keyasint" json:"epoch"` // current at its creation, by the node's ledger
	Keys    []BackupKey     `cbor:"5,keyasint" json:"keys"`
	Millis  uint64          `cbor:"6,keyasint" json:"millis"` // Unix time of its creation
	// Height is the log index at which Epoch was activated. It is 0 if the node had recorded no epoch, and the newest
	// key shares that were ever active then count as the active ones.
	Height uint64 `cbor:"7,keyasint" json:"height"`
	// Journal is the ID of the node's open journal, if it has one.
	Journal string `cbor:"8,keyasint,omitempty" json:"journal,omitempty"`
}

// BackupKey names one KeyShare of a backup.
type BackupKey struct {
	Key   string `cbor:"1,keyasint" json:"key"`
	Curve string `cbor:"2,keyasint" json:"curve"`
	Epoch uint64 `cbor:"3,keyasint" json:"epoch"`
	Try   uint64 `cbor:"4,keyasint" json:"try"`
	M     uint64 `cbor:"5,keyasint" json:"m"` // signers needed
	N     uint64 `cbor:"6,keyasint" json:"n"` // holders
	Pub   []byte `cbor:"7,keyasint" json:"pub"`
	// InForce marks the one share of each key with which the cluster signs in the header's epoch. After a rollback,
	// that is not the newest share.
	InForce bool `cbor:"8,keyasint" json:"in_force"`
}

func (k BackupKey) id() keystore.ShareID {
	return keystore.ShareID{Key: k.Key, Epoch: k.Epoch, Try: k.Try}
}

// backupContent is the encrypted part.
type backupContent struct {
	Header  ledger.Hash           `cbor:"1,keyasint"` // SHA-256 of the header
	Seed    []byte                `cbor:"2,keyasint"` // of the identity key
	Shares  []keystore.KeyShare   `cbor:"3,keyasint"`
	Joined  []keystore.JoinedLine `cbor:"4,keyasint"`
	Genesis []byte                `cbor:"5,keyasint"`
	Config  []byte                `cbor:"6,keyasint"` // node.toml
	Seq     uint64                `cbor:"7,keyasint"` // upper bound of the attestation numbers used so far

	Journal *datadir.Journal `cbor:"8,keyasint,omitempty"`
}

// stagedOnly reports whether all shares belong to future epochs. This holds for a node's first backup, which is made
// before the node reports that its key shares are ready.
func stagedOnly(epoch uint64, ids []keystore.ShareID) bool {
	return len(ids) > 0 && !slices.ContainsFunc(ids, func(id keystore.ShareID) bool { return id.Epoch <= epoch })
}

func (c *backupContent) wipe() {
	clear(c.Seed)
	for i := range c.Shares {
		c.Shares[i].Wipe()
	}
}

// Pack seals a backup's content and puts its header before it.
func Pack(header, plain []byte, to []age.Recipient) ([]byte, error) {
	var out bytes.Buffer
	out.WriteString(backupMagic)
	out.Write(binary.BigEndian.AppendUint32(nil, uint32(len(header))))
	out.Write(header)
	w, err := age.Encrypt(&out, to...)
	if err != nil {
		return nil, fmt.Errorf("backup: encrypt: %w", err)
	}
	if _, err := w.Write(plain); err != nil {
		return nil, fmt.Errorf("backup: encrypt: %w", err)
	}
	if err := w.Close(); err != nil {
		return nil, fmt.Errorf("backup: encrypt: %w", err)
	}
	if out.Len() > MaxBytes {
		return nil, fmt.Errorf("backup: the size of %d bytes exceeds the limit of %d", out.Len(), MaxBytes)
	}
	return out.Bytes(), nil
}

func backupKey(s keystore.KeyShare) BackupKey {
	return BackupKey{Key: s.ID.Key, Curve: s.Curve, Epoch: s.ID.Epoch, Try: s.ID.Try, M: uint64(s.M), N: uint64(len(s.Parties)), Pub: s.Pub}
}

// ReadBackupHeader reads a backup's unencrypted header without verifying it.
func ReadBackupHeader(path string) (BackupHeader, error) {
	h, _, _, err := Split(path)
	return h, err
}

// Split reads a backup file and returns its header, decoded and encoded, and its encrypted content.
func Split(path string) (h BackupHeader, header, sealed []byte, err error) {
	f, err := os.Open(path)
	if err != nil {
		return h, nil, nil, fmt.Errorf("read backup: %w", err)
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, MaxBytes+1))
	if err != nil {
		return h, nil, nil, fmt.Errorf("read backup: %w", err)
	}
	rest, ok := bytes.CutPrefix(b, []byte(backupMagic))
	if !ok || len(b) > MaxBytes || len(rest) < 4 {
		return h, nil, nil, fmt.Errorf("%w: %s is not a node backup", ErrBackup, path)
	}
	n := binary.BigEndian.Uint32(rest)
	if rest = rest[4:]; n > maxBackupHeader || int(n) > len(rest) {
		return h, nil, nil, fmt.Errorf("%w: invalid header length of %d bytes", ErrBackup, n)
	}
	if err := ledger.Unmarshal(rest[:n], &h); err != nil {
		return h, nil, nil, fmt.Errorf("%w: header: %w", ErrBackup, err)
	}
	return h, rest[:n], rest[n:], nil
}

// ShareIDs lists the key shares that a backup holds.
func ShareIDs(h BackupHeader) (ids []keystore.ShareID) {
	for _, k := range h.Keys {
		ids = append(ids, k.id())
	}
	return ids
}

// activeShares returns the key shares that the cluster signed with when the backup was made.
func (h BackupHeader) activeShares() (ids []keystore.ShareID) {
	for _, k := range h.Keys {
		if k.InForce {
			ids = append(ids, k.id())
		}
	}
	return ids
}

func (c *backupContent) genesis() (ledger.Genesis, error) {
	var g ledger.Genesis
	if err := ledger.Unmarshal(c.Genesis, &g); err != nil {
		return g, fmt.Errorf("%w: genesis: %w", ErrBackup, err)
	}
	if err := g.Validate(); err != nil {
		return g, fmt.Errorf("%w: genesis: %w", ErrBackup, err)
	}
	return g, nil
}

func (c *backupContent) ids() []keystore.ShareID {
	var ids []keystore.ShareID
	for _, s := range c.Shares {
		ids = append(ids, s.ID)
	}
	return slices.Clip(ids)
}
