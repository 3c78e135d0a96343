package keybackup

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/coffer-network/coffer/internal/atomicfile"
)

// MayWrite returns an error that wraps os.ErrExist unless path is free.
func MayWrite(path string) error {
	if _, err := os.Lstat(path); !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("write %s: %w", path, os.ErrExist)
	}
	return nil
}

// WriteNewFile writes a new file with mode 0600, and syncs it and its directory. It writes under a temporary name
// first, so that a file at path is always complete. It also works on removable drives and network shares that support
// no modes, no hard links or no directory sync.
func WriteNewFile(path string, b []byte) error {
	return WriteCheckedFile(path, b, holdsExactly(b))
}

// holdsExactly returns a check that reads a file back and compares it with want.
func holdsExactly(want []byte) func(path string) error {
	return func(path string) error {
		got, err := os.ReadFile(path)
		if err == nil && !bytes.Equal(got, want) {
			return errors.New("the content differs")
		}
		return err
	}
}

// WriteCheckedFile is WriteNewFile, but gives the file its name only if check accepts it at its temporary path.
func WriteCheckedFile(path string, b []byte, check func(path string) error) error {
	if err := MayWrite(path); err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(path), ".backup-*") // mode 0600
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = f.Write(b)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	if err := check(f.Name()); err != nil {
		return fmt.Errorf("write backup: the file failed verification when read back: %w", err)
	}
	if err := place(f.Name(), path); err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	return atomicfile.SyncDir(filepath.Dir(path))
}

// place gives a complete file its name, unless a file of that name exists.
func place(from, path string) error {
	err := os.Link(from, path)
	if err == nil || errors.Is(err, os.ErrExist) {
		return err
	}
	// Without hard links, an empty file reserves the name and is then replaced.
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if err := errors.Join(f.Close(), os.Rename(from, path)); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}
