package keystore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/coffer-network/coffer/internal/atomicfile"
)

// ChangePassphrase wraps the file key of the keystore in dir under another passphrase. One
// small file is replaced in one step, so a crash at any moment leaves the old passphrase or
// the new one valid. No record changes: a process that has the keystore open goes on.
//
// Who copied the directory before, and learns the old passphrase, opens his copy for ever.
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
		step = *o.step
	}
	step()
	if err := os.Remove(next); err != nil && !errors.Is(err, fs.ErrNotExist) { // of a change that was cut short
		return err
	}
	step()
	if err := wrapKeyFile(next, fileKey, passphrase, o); err != nil {
		return err
	}
	step()
	// What opens nothing must not take the place of what does.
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
