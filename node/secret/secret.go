// Package secret reads files with secrets that the user supplies, such as passphrases, tokens and
// keys. It rejects a file that other users can access. There are two exceptions, in which the user
// does not control the permissions: systemd credentials, and files on a read-only mount, which is
// how containers receive secrets. The package is not meant for files that Coffer writes itself.
//
// [Host] removes the parts of a URL that may contain a secret, so that it can be shown.
package secret

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/coffer-network/coffer/internal/userfile"
)

// Read returns the contents of a file that only its owner may access.
func Read(path string) ([]byte, error) { return read(path, 0o077) }

// ReadShared is like Read, but the file's group may read it too. It is for a secret that two programs share
// while running as different users.
func ReadShared(path string) ([]byte, error) { return read(path, 0o037) }

func read(path string, others os.FileMode) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	switch mode := info.Mode().Perm(); {
	case mode&others == 0 || mode&0o022 == 0 && credential(path) || readOnly(path):
		return userfile.Read(path, userfile.MaxSettings)
	default:
		return nil, fmt.Errorf("%s is readable by other users (mode %04o), which is allowed only for a systemd credential or a read-only mount: run chmod %o %s", path, mode, 0o640&^others, path)
	}
}

// credential reports whether systemd put the file there for this service alone.
func credential(path string) bool {
	dir := os.Getenv("CREDENTIALS_DIRECTORY")
	if dir == "" {
		return false
	}
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return false
	}
	if path, err = filepath.Abs(path); err != nil {
		return false
	}
	if path, err = filepath.EvalSymlinks(path); err != nil {
		return false
	}
	in, err := filepath.Rel(dir, path)
	return err == nil && in != ".." && !strings.HasPrefix(in, "../")
}
