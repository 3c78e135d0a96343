package datadir

import (
	"crypto/ed25519"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/tss/keystore"
)

// Besides node.toml and genesis.cbor, a node's directory holds:
//
//	identity.pub  the member ID in hex, to which every keystore record is bound
//	keystore/     the encrypted identity key, key shares, persisted approvals and joined sessions
//	raft/         the log, the heads and the snapshots
const (
	IdentityFile = "identity.pub"
	IdentityName = "identity"
)

// ListedFile records the chains and assets that votes have listed. A restore leaves it empty, which means unknown.
const ListedFile = "listed.cbor"

// ReadIdentity reads the public member ID of the node in dir.
func ReadIdentity(dir string) (id ledger.MemberID, err error) {
	text, err := os.ReadFile(filepath.Join(dir, IdentityFile))
	if err != nil {
		return id, fmt.Errorf("no node found in %s (create one with `coffer node init`): %w", dir, err)
	}
	b, err := hex.DecodeString(strings.TrimSpace(string(text)))
	if err != nil || len(b) != ed25519.PublicKeySize {
		return id, fmt.Errorf("%s does not contain a member id", filepath.Join(dir, IdentityFile))
	}
	return ledger.MemberID(b), nil
}

// OpenKeystore opens the keystore in dir and returns it with the identity key.
func OpenKeystore(dir string, passphrase []byte, log *slog.Logger) (*keystore.Keystore, ed25519.PrivateKey, error) {
	id, err := ReadIdentity(dir)
	if err != nil {
		return nil, nil, err
	}
	ks, err := keystore.Open(filepath.Join(dir, "keystore"), passphrase, keystore.Options{Node: id, Log: log})
	if err != nil {
		return nil, nil, err
	}
	debug.FreeOSMemory() // Deriving the keystore's key needed 256 MiB.
	seed, err := ks.Get(IdentityName)
	if err != nil || len(seed) != ed25519.SeedSize {
		ks.Close()
		return nil, nil, fmt.Errorf("read identity: %w", errors.Join(err, errors.New("not in the keystore")))
	}
	key := ed25519.NewKeyFromSeed(seed)
	clear(seed)
	if !key.Public().(ed25519.PublicKey).Equal(ed25519.PublicKey(id[:])) {
		ks.Close()
		return nil, nil, fmt.Errorf("the identity key in the keystore does not match %s", IdentityFile)
	}
	return ks, key, nil
}

// GenesisFile holds the genesis in canonical CBOR.
const GenesisFile = "genesis.cbor"

// LoadGenesis reads dir's genesis.
func LoadGenesis(dir string) (ledger.Genesis, error) {
	b, err := os.ReadFile(filepath.Join(dir, GenesisFile))
	if err != nil {
		return ledger.Genesis{}, fmt.Errorf("read genesis: %w", err)
	}
	var g ledger.Genesis
	if err := ledger.Unmarshal(b, &g); err != nil {
		return g, fmt.Errorf("read %s: %w", GenesisFile, err)
	}
	if err := g.Validate(); err != nil {
		return g, fmt.Errorf("genesis: %w", err)
	}
	return g, nil
}

// SaveGenesis writes dir's genesis. It never replaces the genesis of a node that holds key shares, and never
// changes the member IDs that a Raft log has recorded as voters.
func SaveGenesis(dir string, g ledger.Genesis) error {
	if err := g.Validate(); err != nil {
		return fmt.Errorf("genesis: %w", err)
	}
	if err := checkReplaceable(dir, g); err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(dir, GenesisFile), ledger.Marshal(g))
}

func checkReplaceable(dir string, g ledger.Genesis) error {
	stored, loadErr := LoadGenesis(dir)
	if errors.Is(loadErr, os.ErrNotExist) || loadErr == nil && stored.Hash() == g.Hash() {
		return nil
	}
	holds, err := keystore.HoldsKeyShares(filepath.Join(dir, "keystore"))
	if err != nil {
		return err
	}
	if holds { // The stored genesis need not be the one that the key shares belong to.
		return fmt.Errorf("the node in %s holds key shares, so its genesis cannot be replaced: change a parameter with `coffer vote param`, or use a new directory for a new cluster; if %s is damaged or wrong, stop the node and copy that file from another member", dir, GenesisFile)
	}
	sameIDs := slices.EqualFunc(stored.Epoch.Members, g.Epoch.Members, func(a, b ledger.Member) bool { return a.ID == b.ID })
	if _, err := os.Stat(filepath.Join(dir, "raft", "log")); err == nil && loadErr == nil && !sameIDs {
		return fmt.Errorf("the node in %s has run with other member IDs, which its Raft log has recorded: set up the cluster again in new directories", dir)
	}
	return nil
}

// RaftMarks stores the Raft mark of package consensus in the keystore, where it survives the loss
// of the log.
type RaftMarks struct{ Keys *keystore.Keystore }

func (m RaftMarks) SaveRaftMark(b []byte) error   { return m.Keys.Put("raft-mark", b) }
func (m RaftMarks) LastRaftMark() ([]byte, error) { return m.Keys.Get("raft-mark") }
