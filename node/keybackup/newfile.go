package keybackup

import (
	"bytes"
	"errors"
	"fmt"
	"os"

	"github.com/coffer-network/coffer/internal/userfile"
)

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
	err := userfile.Create(path, func(f *os.File) error {
		if _, err := f.Write(b); err != nil {
			return err
		}
		if err := f.Sync(); err != nil {
			return err
		}
		if err := check(f.Name()); err != nil {
			return fmt.Errorf("the file failed verification when read back: %w", err)
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	return nil
}
