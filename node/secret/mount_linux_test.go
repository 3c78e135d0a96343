//go:build !nonlinux

package secret

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// apart returns the attributes that give a process its own mount namespace, or nil if this user may not create one.
func apart() *syscall.SysProcAttr {
	if os.Geteuid() != 0 {
		return nil
	}
	return &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
}

func mountAndRead(t *testing.T, dir string) {
	if err := syscall.Mount("none", dir, "tmpfs", 0, ""); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "passphrase")
	write(t, file, 0o444)
	if _, err := Read(file); err == nil {
		t.Error("taken from a mount that can be written to")
	}
	if err := syscall.Mount("none", dir, "tmpfs", syscall.MS_REMOUNT|syscall.MS_RDONLY, ""); err != nil {
		t.Fatal(err)
	}
	if b, err := Read(file); err != nil || string(b) != "a secret" {
		t.Errorf("%q, %v", b, err)
	}
}
