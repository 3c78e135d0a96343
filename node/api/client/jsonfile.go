package client

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/coffer-network/coffer/internal/atomicfile"
)

// saveJSON writes v to a new file that only its owner may read, and creates the file's directory
// if necessary. If the file is already there, it returns exists. Other errors call the value
// valueName and the file fileName.
func saveJSON(file string, v any, valueName, fileName string, exists error) error {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return fmt.Errorf("encode %s: %w", valueName, err)
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return fmt.Errorf("create directory for %s: %w", fileName, err)
	}
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return exists
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", valueName, err)
	}
	_, err = f.Write(append(b, '\n'))
	if err := errors.Join(err, f.Sync(), f.Close(), atomicfile.SyncDir(filepath.Dir(file))); err != nil {
		return fmt.Errorf("write %s %s: %w", valueName, file, err)
	}
	return nil
}

// replaceJSON replaces a file with one that holds v. After a crash the file has either its old or
// its new content, which matters because a wallet holds keys.
func replaceJSON(file string, v any) error {
	b, err := json.MarshalIndent(v, "", "  ")
	if err == nil {
		_, err = os.Stat(file)
	}
	if err == nil {
		err = atomicfile.Write(file, append(b, '\n'))
	}
	if err != nil {
		return fmt.Errorf("update %s: %w", file, err)
	}
	return nil
}
