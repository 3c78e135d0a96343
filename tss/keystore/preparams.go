package keystore

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/dgraph-io/badger/v4"

	"github.com/coffer-network/coffer/internal/atomicfile"
)

// A set of pre-parameters becomes the Paillier secret of a KeyShare, so no copy of it may
// outlive that share. Like a data key, and for the reason given in datakey.go, each set is
// sealed in a file of its own, which is overwritten in place when the set is taken.
//
// Releases up to 0.2.0 keep their sets in Badger. They ignore these files and generate a new
// set if they need one. This release still uses their sets, but cannot erase them.
const (
	preParamsDir = "preparams"
	preParamsExt = ".set"
)

func (k *Keystore) preParamsPath(name string) string { return filepath.Join(k.dir, preParamsDir, name) }

func (k *Keystore) preParamsAD(name string) []byte {
	return k.plainAD(append(recordKey{prefixPreParams}, name...))
}

// AddPreParams puts one set of pre-parameters into the pool.
func (k *Keystore) AddPreParams(set []byte) error {
	n, err := k.PreParams()
	if err != nil {
		return err
	}
	if n >= MaxPreParams {
		return fmt.Errorf("add pre-parameters: pool holds %d: %w", n, ErrTooLarge)
	}
	id, err := randomBytes(16)
	if err != nil {
		return err
	}
	name := hex.EncodeToString(id) + preParamsExt
	sealed, err := seal(k.fileKey, k.preParamsAD(name), set)
	if err == nil {
		err = k.createSecretFile(k.preParamsPath(name), sealed)
	}
	if err != nil {
		return fmt.Errorf("add pre-parameters: %w", err)
	}
	return nil
}

// AddLegacyPreParams stores a set as releases up to 0.2.0 do, so that it cannot be erased. It is
// for tests that give public sets to those releases.
func (k *Keystore) AddLegacyPreParams(set []byte) error {
	id, err := randomBytes(16)
	if err != nil {
		return err
	}
	return k.put(append(recordKey{prefixPreParams}, id...), set)
}

// PreParams counts the pool.
func (k *Keystore) PreParams() (int, error) {
	sets, _, err := k.preParamsFiles()
	if err != nil {
		return 0, err
	}
	n := len(sets)
	err = k.keys(prefixPreParams, func(recordKey) error { n++; return nil })
	return n, err
}

// TakePreParams durably removes one set from the pool and then returns it, so that a set is used for only one key
// share. It returns ErrNotFound if the pool is empty. A set that cannot be read is removed too.
func (k *Keystore) TakePreParams() ([]byte, error) {
	k.poolMu.Lock()
	defer k.poolMu.Unlock()
	// A set of an older release goes first, so that no later share depends on one.
	set, err := k.takePreParamsRecord()
	if errors.Is(err, ErrNotFound) {
		set, err = k.takePreParamsFile()
	}
	if err != nil {
		return nil, fmt.Errorf("take pre-parameters: %w", err)
	}
	return set, nil
}

func (k *Keystore) takePreParamsFile() ([]byte, error) {
	sets, _, err := k.preParamsFiles()
	if err != nil {
		return nil, err
	}
	if len(sets) == 0 {
		return nil, fmt.Errorf("pool is empty: %w", ErrNotFound)
	}
	// The rename takes the set out of the pool in one step. After a crash, Open shreds the file.
	path := k.preParamsPath(sets[0])
	taken := path + ".taken"
	if err := atomicfile.Rename(path, taken); err != nil {
		return nil, err
	}
	sealed, readErr := os.ReadFile(taken)
	if err := errors.Join(readErr, shred(taken)); err != nil {
		return nil, err
	}
	set, err := open(k.fileKey, k.preParamsAD(sets[0]), sealed)
	if err != nil {
		return nil, &CorruptError{Record: "pre-parameters " + sets[0], Err: err}
	}
	return set, nil
}

// takePreParamsRecord takes a set that an older release stored.
func (k *Keystore) takePreParamsRecord() ([]byte, error) {
	var first recordKey
	err := k.keys(prefixPreParams, func(key recordKey) error {
		first = key
		return errStop
	})
	if err != nil {
		return nil, err
	}
	if first == nil {
		return nil, ErrNotFound
	}
	set, readErr := k.get(first)
	if err := k.update(func(txn *badger.Txn) error { return txn.Delete(first) }); err != nil {
		return nil, err
	}
	return set, readErr
}

// preParamsFiles lists the names of the sets in the pool, and of those that were being added or taken.
func (k *Keystore) preParamsFiles() (sets, leftovers []string, err error) {
	entries, err := os.ReadDir(filepath.Join(k.dir, preParamsDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, err
	}
	for _, e := range entries {
		switch filepath.Ext(e.Name()) {
		case preParamsExt:
			sets = append(sets, e.Name())
		case ".new", ".taken":
			leftovers = append(leftovers, e.Name())
		}
	}
	return sets, leftovers, nil
}

// shredLeftoverPreParams destroys the sets that a crash left half added or half taken.
func (k *Keystore) shredLeftoverPreParams() error {
	_, leftovers, err := k.preParamsFiles()
	for _, name := range leftovers {
		err = errors.Join(err, shred(k.preParamsPath(name)))
	}
	return err
}
