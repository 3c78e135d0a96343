package keybackup

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"filippo.io/age"

	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/p2p"
	"github.com/coffer-network/coffer/node/tomlfile"
	"github.com/coffer-network/coffer/tss/keystore"
)

// Witness is what another member's node says before a restore.
type Witness struct {
	From    string // for messages
	Cluster string // the cluster's name, with the first half of the genesis hash
	Epoch   uint64 // in force
	Live    bool   // it heard of the identity within the last seconds
}

// RestoreOptions say where to restore to and what the world says.
type RestoreOptions struct {
	Dir        string // must hold no node
	Passphrase []byte // of the new keystore
	// Witnesses are other members' words; none only if the operator states that
	// no node of the cluster answers.
	Witnesses []Witness
	Alone     bool
	// Listen is the multiaddr of the peer port on this machine. If it is empty, the backup's is kept.
	Listen string

	drawn bool // as a keystore has it
}

// WithDrawnPassphrase returns o for a passphrase that a program drew at random, which is not
// stretched. It is a function so that it does not become part of the API of package node.
func WithDrawnPassphrase(o RestoreOptions) RestoreOptions {
	o.drawn = true
	return o
}

var (
	// ErrBackupOld: the ledger is past the epoch after the backup's.
	ErrBackupOld = errors.New("restore: the backup is too old")
	// ErrLive: a node with the backup's identity is running.
	ErrLive = errors.New("restore: a node with this identity is still running")
)

// Restore makes the node of a backup in a directory without a node's files. Its keystore is
// marked: it neither signs, approves nor votes before the next resharing has
// made it new KeyShares, for which those of the backup may deal.
func Restore(path string, o RestoreOptions, by ...age.Identity) (BackupHeader, error) {
	h, c, err := openBackup(path, by)
	if err != nil {
		return h, err
	}
	defer c.wipe()
	if err := mayRestore(h, o); err != nil {
		return h, err
	}
	g, err := c.genesis()
	if err != nil {
		return h, err
	}
	settings, err := withListen(c.Config, o.Listen)
	if err != nil {
		return h, fmt.Errorf("restore: set the listen address: %w", err)
	}
	if err := checkNoNode(o.Dir); err != nil {
		return h, fmt.Errorf("restore: %w", err)
	}
	if err := os.MkdirAll(o.Dir, 0o700); err != nil {
		return h, fmt.Errorf("restore: %w", err)
	}
	if err := c.restoreKeystore(h, o); err != nil {
		return h, fmt.Errorf("restore: %w", err)
	}
	if err := datadir.SaveGenesis(o.Dir, g); err != nil {
		return h, fmt.Errorf("restore: %w", err)
	}
	if err := atomicfile.Write(filepath.Join(o.Dir, "node.toml"), settings); err != nil {
		return h, fmt.Errorf("restore: %w", err)
	}
	if err := atomicfile.Write(filepath.Join(o.Dir, datadir.ListedFile), nil); err != nil {
		return h, fmt.Errorf("restore: %w", err)
	}
	// Last: a directory without it is no node, so a restore cut short is not
	// started by mistake.
	return h, atomicfile.Write(filepath.Join(o.Dir, datadir.IdentityFile), []byte(h.Node.String()+"\n"))
}

// withListen returns the text of node.toml with another listen address, unless that is empty.
func withListen(settings []byte, listen string) ([]byte, error) {
	if listen == "" {
		return settings, nil
	}
	if err := p2p.CheckAddr(listen); err != nil {
		return nil, err
	}
	return tomlfile.Set(settings, "", "listen", listen)
}

// nodeFiles matches the files that a restore would overwrite, and those that the restored node would
// mistake for its own state.
var nodeFiles = []string{
	datadir.IdentityFile, datadir.GenesisFile, "node.toml", "keystore", "raft", "raft.*", "history", "archive", "log-archive",
	datadir.ListedFile, "cursor-*", "block-index-*", "unlisted-tokens.json", "operator-token",
}

// checkNoNode fails if dir contains a node's files. Other files, such as lost+found, are allowed.
func checkNoNode(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	var found []string
	for _, entry := range entries {
		for _, pattern := range nodeFiles {
			if ok, _ := filepath.Match(pattern, entry.Name()); ok {
				found = append(found, entry.Name())
			}
		}
	}
	if len(found) > 0 {
		return fmt.Errorf("%s already contains a node's files (%s): choose another directory", dir, strings.Join(found, ", "))
	}
	return nil
}

// mayRestore says whether the world allows it (spec: committee §11).
func mayRestore(h BackupHeader, o RestoreOptions) error {
	if len(o.Witnesses) == 0 && !o.Alone {
		return errors.New("restore: no other node was consulted")
	}
	for _, w := range o.Witnesses {
		switch {
		case w.Cluster != h.Name:
			return fmt.Errorf("restore: %s belongs to cluster %s, but the backup belongs to %s", w.From, w.Cluster, h.Name)
		case w.Live:
			return fmt.Errorf("%w: %s was in contact with it seconds ago", ErrLive, w.From)
		case w.Epoch > h.Epoch+1 && !slices.ContainsFunc(h.Keys, func(k BackupKey) bool { return k.Epoch == w.Epoch }):
			return fmt.Errorf("%w: %s is in epoch %d, but the backup is from epoch %d; ask the members to vote to replace this member", ErrBackupOld, w.From, w.Epoch, h.Epoch)
		}
	}
	return nil
}

func (c *backupContent) restoreKeystore(h BackupHeader, o RestoreOptions) error {
	ks, err := keystore.Init(filepath.Join(o.Dir, "keystore"), o.Passphrase, keystore.Options{Node: h.Node, Drawn: o.drawn})
	if err != nil {
		return err
	}
	defer ks.Close()
	// The mark stands before there is anything to sign with.
	mark := keystore.Restored{Epoch: h.Epoch, Shares: c.ids(), Millis: uint64(time.Now().UnixMilli())}
	if err := ks.MarkRestored(mark); err != nil {
		return err
	}
	if err := ks.AddJoined(c.Joined); err != nil {
		return err
	}
	now := h.activeShares()
	for _, s := range c.Shares {
		if err := ks.StageKeyShare(s); err != nil {
			return err
		}
		switch {
		case slices.Contains(now, s.ID):
			err = ks.Activate(s.ID)
		case s.ID.Epoch <= h.Epoch: // the ones before; a later epoch's stay staged until it is in force
			err = errors.Join(ks.Activate(s.ID), ks.Retire(s.ID))
		}
		if err != nil {
			return err
		}
	}
	if h.Epoch > 0 { // what lies before it in the log is passed by
		if err := ks.Put(datadir.InForceName, ledger.Marshal(datadir.InForce{Epoch: h.Epoch, Height: h.Height, Shares: now})); err != nil {
			return err
		}
	}
	if c.Journal != nil {
		if err := datadir.SaveJournal(ks, *c.Journal); err != nil {
			return err
		}
	}
	if err := ks.Put("attestation-seq", binary.BigEndian.AppendUint64(nil, c.Seq)); err != nil {
		return err
	}
	return ks.Put(datadir.IdentityName, c.Seed)
}
