//go:build !linux || nonlinux

package raftlog

// pages does nothing on systems other than Linux.
type pages struct{ dir string }

func (*pages) small() {}
