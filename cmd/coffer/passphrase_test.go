package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
)

// A backup leaves the machine, so its passphrase must be long. A keystore still opens with a short
// passphrase that an earlier release accepted.
func TestNewPassphrasesAreLong(t *testing.T) {
	dir := t.TempDir()
	short := filepath.Join(dir, "short")
	if err := os.WriteFile(short, []byte("hunter2\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	n1 := filepath.Join(dir, "n1")
	if _, err := nodeCmd(t, "init", "--dir", n1, "--passphrase-file", short); err != nil {
		t.Fatal(err)
	}
	_, err := nodeCmd(t, "backup", "--dir", n1, "--out", filepath.Join(dir, "b"), "--passphrase-file", short, "--backup-passphrase-file", short)
	if err == nil || !strings.Contains(err.Error(), "7 bytes; use at least 12, because anyone with a copy") {
		t.Errorf("a backup took 7 bytes, or gave no reason: %v", err)
	}

	// After the change, only the new passphrase opens the keystore.
	long := filepath.Join(dir, "long")
	if err := os.WriteFile(long, []byte("correct horse battery\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	change := func(old, next string) error {
		_, err := nodeCmd(t, "passphrase", "--dir", n1, "--passphrase-file", old, "--new-passphrase-file", next)
		return err
	}
	if err := change(short, short); err == nil || !strings.Contains(err.Error(), "use at least 12") {
		t.Errorf("a new passphrase of 7 bytes: %v", err)
	}
	if err := change(short, long); err != nil {
		t.Fatal(err)
	}
	if err := change(short, long); cli.ExitCode(t.Context(), err) != cli.ExitPassphrase {
		t.Errorf("the old passphrase still opens: %v", err)
	}
}
