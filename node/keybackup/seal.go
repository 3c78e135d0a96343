package keybackup

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"filippo.io/age"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/tss/keystore"
)

// Seal creates a backup of the keystore. If all is true, a missing active key share is an error. Otherwise the backup
// has the shares that exist, so that a member that has lost one can still receive a new one.
func Seal(ks *keystore.Keystore, key ed25519.PrivateKey, g ledger.Genesis, config []byte, all bool, to []age.Recipient) (h BackupHeader, out []byte, err error) {
	c := backupContent{Seed: key.Seed(), Genesis: ledger.Marshal(g), Config: config}
	defer c.wipe()
	h = BackupHeader{Cluster: g.Hash(), Name: g.ClusterName(), Node: ledger.MemberID(key.Public().(ed25519.PublicKey)), Millis: uint64(time.Now().UnixMilli())}
	states, err := ks.ShareStates()
	if err != nil {
		return h, nil, fmt.Errorf("backup: %w", err)
	}
	now := datadir.ReadInForce(ks)
	if now.Epoch == 0 {
		now = datadir.NewestInForce(states)
	}
	h.Epoch, h.Height = now.Epoch, now.Height
	if err := c.take(ks, &h, now, states, all); err != nil {
		return h, nil, err
	}
	// A restored key share never signs, so a backup needs no sessions of payouts. It keeps those of key generations
	// and resharings, in which a restored node takes part.
	joined, err := ks.UndatedLines()
	if err != nil {
		return h, nil, fmt.Errorf("backup: %w", err)
	}
	c.Joined = withoutBusyShares(joined)
	if b, err := ks.Get("attestation-seq"); err != nil {
		return h, nil, fmt.Errorf("backup: %w", err)
	} else if len(b) == 8 {
		c.Seq = binary.BigEndian.Uint64(b)
	}
	if j, err := datadir.ReadJournal(ks); err != nil {
		return h, nil, fmt.Errorf("backup: %w", err)
	} else if j.ID != "" {
		h.Journal, c.Journal = j.ID, &j
	}
	header := ledger.Marshal(h)
	c.Header = sha256.Sum256(header)
	plain := ledger.Marshal(c)
	defer clear(plain)
	// Only the recipients can decrypt the file, so the content is checked before it is encrypted.
	read, err := decodeBackup(h, header, plain)
	if err != nil {
		return h, nil, fmt.Errorf("backup: the content failed the restore check: %w", err)
	}
	read.wipe()
	out, err = Pack(header, plain, to)
	return h, out, err
}

// maxJoinedPerShare keeps a backup below MaxBytes. It holds at most two generations of 16 keys that have signed,
// and a line takes about 55 bytes: 32 × 30,000 × 55 bytes are 50 MiB.
const maxJoinedPerShare = 30_000

// withoutBusyShares drops the lines of every key share that has more than maxJoinedPerShare. Earlier releases
// recorded payouts without a date, so their sessions cannot be told from others. They would otherwise prevent the
// backup that precedes the refresh which deletes them. For such a share, the backup is like one that was made before
// its first session, and a restore must be safe with those too.
func withoutBusyShares(lines []keystore.JoinedLine) []keystore.JoinedLine {
	count := map[keystore.ShareID]int{}
	for _, l := range lines {
		count[l.Uses]++
	}
	return slices.DeleteFunc(lines, func(l keystore.JoinedLine) bool { return count[l.Uses] > maxJoinedPerShare })
}

// take reads the key shares that belong in the backup, and lists them in its header. From a restored keystore it takes
// only the shares created since the restore. The record of joined sessions has a gap for the older shares, and a backup
// of a backup would hide that gap.
func (c *backupContent) take(ks *keystore.Keystore, h *BackupHeader, now datadir.InForce, states map[keystore.ShareID]keystore.ShareState, all bool) error {
	_, restored, err := ks.Restored()
	if err != nil {
		return fmt.Errorf("backup: %w", err)
	}
	signing := false
	for _, id := range planBackup(now, states) {
		old, err := ks.CameFromBackup(id)
		if err != nil {
			return fmt.Errorf("backup: %w", err)
		}
		if restored && old {
			continue
		}
		signs := slices.Contains(now.Shares, id)
		s, _, err := ks.KeyShare(id)
		switch {
		case err == nil:
			k := backupKey(s)
			k.InForce = signs
			signing = signing || signs
			c.Shares, h.Keys = append(c.Shares, s), append(h.Keys, k)
		case signs && all:
			return fmt.Errorf("%w: %w", ErrNotHeld, err)
		}
	}
	if !signing { // Shares of an earlier epoch alone must not pass for a backup.
		for i := len(c.Shares) - 1; i >= 0; i-- {
			if c.Shares[i].ID.Epoch <= h.Epoch {
				c.Shares[i].Wipe()
				c.Shares, h.Keys = slices.Delete(c.Shares, i, i+1), slices.Delete(h.Keys, i, i+1)
			}
		}
	}
	switch {
	case signing || stagedOnly(h.Epoch, c.ids()):
		return nil
	case restored:
		return errors.New("backup: this keystore was restored and has no new key shares yet; keep the backup that it was restored from")
	}
	return fmt.Errorf("%w (epoch %d)", ErrNotHeld, now.Epoch)
}

// planBackup selects the key shares that a restored member may need: the active ones, the previous share of each key,
// which a rollback reactivates, and those staged for a future epoch. It omits shares that a rollback has abandoned.
// They can never become active again, and m copies of them could sign for the same addresses.
func planBackup(now datadir.InForce, states map[keystore.ShareID]keystore.ShareState) []keystore.ShareID {
	before := map[string]keystore.ShareID{}
	for _, id := range now.Shares {
		for _, x := range datadir.EverInForce(states) {
			if x.Key == id.Key && x.Epoch < id.Epoch {
				before[id.Key] = x
			}
		}
	}
	ids := datadir.SharesOf(states, func(id keystore.ShareID, s keystore.ShareState) bool {
		return slices.Contains(now.Shares, id) || before[id.Key] == id || s == keystore.Staged && id.Epoch > now.Epoch
	})
	for _, id := range now.Shares {
		if _, held := states[id]; !held {
			ids = append(ids, id) // The caller reports it as missing.
		}
	}
	return ids
}
