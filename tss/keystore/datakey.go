package keystore

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/coffer-network/coffer/internal/atomicfile"
)

// Each KeyShare has a random data key, wrapped by the file key, in a file of its
// own.
//
// Why not a record of Badger: it never writes in place. An overwritten value
// stays in its older tables and logs until they happen to be compacted, and
// nothing says when. A small file is overwritten where it lies. On flash media
// and on file systems that copy on write not even that is sure, which is why the
// manual asks for full-disk encryption.

func (k *Keystore) dataKeyPath(id ShareID) string {
	return filepath.Join(k.dir, keysDir, hex.EncodeToString(idKey(prefixDataKey, id))+".key")
}

// HoldsKeyShares reports whether the keystore in dir has any key share that is not wiped. It needs no
// passphrase, and the keystore may be open in another process.
func HoldsKeyShares(dir string) (bool, error) {
	files, err := os.ReadDir(filepath.Join(dir, keysDir))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return len(files) > 0, err
}

func (k *Keystore) dataKeyAD(id ShareID) []byte { return k.recordAD(prefixDataKey, id, 0, nil) }

func (k *Keystore) dataKey(id ShareID, create bool) ([]byte, error) {
	wrapped, err := os.ReadFile(k.dataKeyPath(id))
	switch {
	case errors.Is(err, fs.ErrNotExist) && !create:
		return nil, ErrNotFound
	case errors.Is(err, fs.ErrNotExist):
		return k.makeDataKey(id)
	case err != nil:
		return nil, &CorruptError{Record: "data key of " + id.String(), Err: err}
	}
	dk, err := open(k.fileKey, k.dataKeyAD(id), wrapped)
	if err != nil {
		return nil, &CorruptError{Record: "data key of " + id.String(), Err: err}
	}
	return dk, nil
}

// makeDataKey writes the file and syncs it and its directory before the first
// record is written under it.
func (k *Keystore) makeDataKey(id ShareID) ([]byte, error) {
	dk, err := randomBytes(keyBytes)
	if err != nil {
		return nil, err
	}
	wrapped, err := seal(k.fileKey, k.dataKeyAD(id), dk)
	if err != nil {
		return nil, err
	}
	if err := k.createSecretFile(k.dataKeyPath(id), wrapped); err != nil {
		return nil, fmt.Errorf("write data key: %w", err)
	}
	return dk, nil
}

// createSecretFile durably writes a file in a subdirectory of the keystore. It uses a
// temporary name first, because a file cut short by a crash would look corrupt.
func (k *Keystore) createSecretFile(path string, sealed []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	if err := shred(path + ".new"); err != nil {
		return err
	}
	if err := writeFileSync(path+".new", sealed); err != nil {
		return err
	}
	if err := atomicfile.Rename(path+".new", path); err != nil {
		return err
	}
	return atomicfile.SyncDir(k.dir)
}

func (k *Keystore) destroyDataKey(id ShareID) error { return shred(k.dataKeyPath(id)) }

// shred overwrites a file in place, syncs it, and removes it. Doing it again is harmless.
func shred(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err == nil {
		_, err = f.Write(make([]byte, info.Size()))
	}
	if err == nil {
		err = f.Sync()
	}
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	if err != nil {
		return fmt.Errorf("overwrite secret: %w", err)
	}
	if err := os.Remove(path); err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(path))
}
