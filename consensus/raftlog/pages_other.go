//go:build !linux || nonlinux

package raftlog

// pages is for Linux alone; see there.
type pages struct{ dir string }

func (*pages) small() {}
