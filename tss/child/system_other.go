//go:build !linux || nonlinux

package child

import (
	"os"
	"syscall"
)

// harden does nothing: outside Linux, a child is a separate process that ends with its pipe, and is
// not confined.
func harden() error { return nil }

// attributes gives the child its own process group, so that only the parent receives a Ctrl-C.
func attributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

func executable() (string, error) { return os.Executable() }
