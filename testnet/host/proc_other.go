//go:build !linux || nonlinux

package host

import (
	"syscall"
	"time"
)

// ChildAttributes puts the child into a group of its own. Outside Linux a testnet that is itself killed with
// SIGKILL leaves its children behind: there is no parent-death signal.
func ChildAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// CPUTime is known on Linux alone.
func CPUTime(int) time.Duration { return 0 }
