package recovery

import (
	"context"
	"crypto/ed25519"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/tss/keystore"
)

// Config holds the values that the tools need from a node's configuration and from package node.
type Config struct {
	Genesis     ledger.Genesis
	Checkpoints []consensus.Checkpoint
	HistoryMiB  int
	RaftAddress func(ledger.MemberID) string
	NewLedger   func() (Ledger, error) // returns one at genesis

	Journal, JournalCredentials string
	SettingsErr                 error // why the node would not start with its node.toml
	BackupFolder                string

	// Only Complete uses the remaining fields.
	Listen        string
	Peers         map[string]string
	SaveAddresses func(listen string, peers map[string]string) error
	// Guarded reports whether guardians may be following a state.
	Guarded func(*ledger.State) bool
	// CheckChains fails if a chain has a transaction that a state has not planned. It warns of unreadable chains.
	CheckChains func(context.Context, *ledger.State) (warnings []string, err error)
}

// Ledger is a replica of the ledger that applies commands exactly as a running node does.
type Ledger struct {
	App     consensus.App
	State   func() *ledger.State // returns the state that App works on
	Publish func()               // tells App that the state was changed directly
	Adopt   func(*ledger.State)  // replaces the state

	// OpenArchive makes App add the records that it archives from then on to the node's archive.
	OpenArchive func() Archive
}

// Archive is the node's archive of finished records. It changes nothing on disk before Flush.
type Archive interface {
	Add(before ledger.ArchiveHead, g *ledger.Segment, millis uint64)
	Flush() error
}

// StoppedNode is the data directory of a node that is not running. Each tool that is given one
// closes its keystore.
type StoppedNode struct {
	Keys *keystore.Keystore

	dir  string
	cfg  Config
	self ledger.MemberID
	key  ed25519.PrivateKey
}

// Open opens the node in dir. It fails if the node is running, because the keystore is then locked.
func Open(dir string, passphrase []byte, cfg Config) (*StoppedNode, error) {
	keys, key, err := datadir.OpenKeystore(dir, passphrase, nil)
	if err != nil {
		return nil, err
	}
	self, err := datadir.ReadIdentity(dir)
	return &StoppedNode{keys, dir, cfg, self, key}, err
}

// ledgerAt returns the configuration for a raft directory of this node, and a ledger at genesis.
func (n *StoppedNode) ledgerAt(dir string, log consensus.Store) (consensus.Config, Ledger, error) {
	a, err := n.cfg.NewLedger()
	if err != nil {
		return consensus.Config{}, a, err
	}
	return consensus.Config{
		Self: n.self, Cluster: a.State().Cluster, Dir: dir, App: a.App, Log: log, Promises: n.Keys, Mark: datadir.RaftMarks{Keys: n.Keys},
		Logger: slog.New(slog.DiscardHandler), Address: n.cfg.RaftAddress,
	}, a, nil
}

// promise returns the node's persisted approval, without its verdicts.
func (n *StoppedNode) promise() (consensus.Promise, error) {
	b, err := n.Keys.LastPromise()
	if err != nil {
		return consensus.Promise{}, err
	}
	p, err := consensus.DecodePromise(b)
	p.Verdicts = nil
	return p, err
}

// forgetCursors makes the node scan each chain again from the ledger's scanned height. A cursor omits the deposits
// and spends that were certified, and a recovery may have dropped those entries.
func (n *StoppedNode) forgetCursors() error {
	names, err := fs.Glob(os.DirFS(n.dir), "cursor-*")
	for _, name := range names {
		err = errors.Join(err, os.Remove(filepath.Join(n.dir, name)))
	}
	return err
}

// name returns a member's name in the genesis, or else the beginning of its ID.
func (n *StoppedNode) name(m ledger.MemberID) string {
	if i := n.cfg.Genesis.Epoch.Seat(m); i >= 0 {
		return n.cfg.Genesis.Epoch.Members[i].Name
	}
	return m.String()[:8]
}
