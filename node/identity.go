package node

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/coffer-network/coffer/internal/atomicfile"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/tss/keystore"
)

// Init makes the identity and the keystore of a new node in dir and returns its
// member id. It refuses a directory that has one.
func Init(dir string, passphrase []byte) (ledger.MemberID, error) {
	return initWith(dir, passphrase, keystore.Options{})
}

// InitDrawn is Init under a passphrase that a program drew at random, which opens at once.
func InitDrawn(dir string, passphrase []byte) (ledger.MemberID, error) {
	return initWith(dir, passphrase, keystore.Options{Drawn: true})
}

func initWith(dir string, passphrase []byte, o keystore.Options) (ledger.MemberID, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return ledger.MemberID{}, err
	}
	if _, err := os.Stat(filepath.Join(dir, datadir.IdentityFile)); !errors.Is(err, os.ErrNotExist) {
		return ledger.MemberID{}, fmt.Errorf("%s already contains a node: print or correct its member code with `coffer node code`", dir)
	}
	pub, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return ledger.MemberID{}, err
	}
	id := ledger.MemberID(pub)
	o.Node = id
	ks, err := keystore.Init(filepath.Join(dir, "keystore"), passphrase, o)
	if err != nil {
		return id, err
	}
	defer ks.Close()
	if err := ks.Put(datadir.IdentityName, key.Seed()); err != nil {
		return id, fmt.Errorf("store identity: %w", err)
	}
	return id, atomicfile.Write(filepath.Join(dir, datadir.IdentityFile), []byte(id.String()+"\n"))
}

// ChangePassphrase changes the passphrase of the keystore in dir, while the node runs too. A
// wrong old one is keystore.ErrPassphrase.
func ChangePassphrase(dir string, old, new []byte) error {
	id, err := datadir.ReadIdentity(dir)
	if err != nil {
		return err
	}
	return keystore.ChangePassphrase(filepath.Join(dir, "keystore"), old, new, keystore.Options{Node: id})
}

// CheckPassphrase returns keystore.ErrPassphrase unless passphrase opens the keystore in dir. The
// node may be running.
func CheckPassphrase(dir string, passphrase []byte) error {
	id, err := datadir.ReadIdentity(dir)
	if err != nil {
		return err
	}
	_, err = keystore.Prove(filepath.Join(dir, "keystore"), passphrase, id, nil)
	return err
}

// SaveGenesis writes dir's genesis. It never replaces the genesis of a node that holds key shares, or of a
// running node, which could generate them at any moment.
func SaveGenesis(dir string, g ledger.Genesis) error {
	if stored, err := datadir.LoadGenesis(dir); err == nil && stored.Hash() != g.Hash() && runs(dir) {
		return fmt.Errorf("the node in %s is running, so its genesis cannot be replaced: change a parameter with `coffer vote param`, or stop the node first if it holds no key shares yet", dir)
	}
	return datadir.SaveGenesis(dir, g)
}
