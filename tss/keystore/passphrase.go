package keystore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/coffer-network/coffer/internal/atomicfile"
)

// ChangePassphrase encrypts the file key of the keystore in dir under a new passphrase. It replaces one small file
// atomically, so after a crash either the old or the new passphrase is valid. No record changes, and a process that has
// the keystore open keeps working.
//
// An earlier copy of the directory can still be opened with the old passphrase.
func ChangePassphrase(dir string, old, new []byte, o Options) error {
	if err := checkModes(dir); err != nil {
		return fmt.Errorf("change passphrase: %w", err)
	}
	path := filepath.Join(dir, keyFile)
	fileKey, err := readKeyFile(path, old, o.Node)
	if err != nil {
		return fmt.Errorf("change passphrase of %s: %w", dir, err)
	}
	defer clear(fileKey)
	if err := replaceKeyFile(path, fileKey, new, o); err != nil {
		return fmt.Errorf("change passphrase of %s: %w", dir, err)
	}
	return nil
}

func replaceKeyFile(path string, fileKey, passphrase []byte, o Options) error {
	next := path + ".new"
	step := func() {}
	if o.step != nil {
		step = o.step
	}
	step()
	if err := os.Remove(next); err != nil && !errors.Is(err, fs.ErrNotExist) { // left by an interrupted change
		return err
	}
	step()
	if err := wrapKeyFile(next, fileKey, passphrase, o); err != nil {
		return err
	}
	step()
	// An unreadable file must not replace a working one.
	back, err := readKeyFile(next, passphrase, o.Node)
	if err != nil {
		return err
	}
	defer clear(back)
	if string(back) != string(fileKey) {
		return &CorruptError{Record: next, Err: errors.New("the file differs when read back")}
	}
	step()
	if err := os.Rename(next, path); err != nil {
		return err
	}
	step()
	return atomicfile.SyncDir(filepath.Dir(path))
}
