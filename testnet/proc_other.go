//go:build !linux || nonlinux

package testnet

import (
	"syscall"
	"time"
)

// childAttributes puts the child into a group of its own. Outside Linux a testnet that is itself killed with
// SIGKILL leaves its children behind: there is no parent-death signal.
func childAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// cpuOf is known on Linux alone.
func cpuOf(int) time.Duration { return 0 }
