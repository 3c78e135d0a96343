//go:build !linux || nonlinux

package secret

import (
	"syscall"
	"testing"
)

func apart() *syscall.SysProcAttr     { return nil }
func mountAndRead(*testing.T, string) {}
