package keybackup

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/testnet/unit"
)

func TestFileThatReadsBackDifferentlyIsNotKept(t *testing.T) {
	dir := t.TempDir()
	err := WriteCheckedFile(filepath.Join(dir, "n1.backup"), []byte("on disk"), holdsExactly([]byte("intended")))
	if left, _ := os.ReadDir(dir); err == nil || len(left) > 0 {
		t.Errorf("got %v, and the folder holds %v", err, left)
	}
}

func init() {
	if len(os.Args) > 2 && os.Args[1] == "write-without-links" {
		err := unit.Confine("SystemCallFilter=@system-service\nSystemCallFilter=~link linkat\nSystemCallErrorNumber=EPERM\n")
		fmt.Print(errors.Join(err, WriteNewFile(os.Args[2], []byte("whole"))))
		os.Exit(0)
	}
}

// Removable drives have no hard links, and some network shares cannot sync a directory.
func TestNewFileOnAStickOrShare(t *testing.T) {
	if !unit.Supported {
		t.Skip("plays the stick by a filter of system calls")
	}
	file := filepath.Join(t.TempDir(), "n1.backup")
	write := func() string {
		t.Helper()
		out, err := exec.Command(os.Args[0], "write-without-links", file).CombinedOutput()
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return string(out)
	}
	if said := write(); said != "<nil>" {
		t.Errorf("without hard links: %s", said)
	}
	b, err := os.ReadFile(file)
	if err != nil || string(b) != "whole" {
		t.Errorf("%q, %v", b, err)
	}
	if said := write(); !strings.Contains(said, "already exists") {
		t.Errorf("over another file: %s", said)
	}
	if left, err := os.ReadDir(filepath.Dir(file)); err != nil || len(left) != 1 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

// A file that cannot be read back correctly gets no name and is removed.
func TestBackupThatTheDiskChanged(t *testing.T) {
	dir := t.TempDir()
	err := WriteCheckedFile(filepath.Join(dir, "b"), []byte("x"), func(path string) error {
		if b, err := os.ReadFile(path); err != nil || string(b) != "x" {
			t.Errorf("told of %q, %v", b, err)
		}
		return ErrBackup
	})
	if left, _ := os.ReadDir(dir); !errors.Is(err, ErrBackup) || len(left) != 0 {
		t.Errorf("%v, left %v", err, left)
	}
}
