//go:build !nonlinux

package raftlog

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// pages keeps small what a sync writes.
//
// Badger maps its write-ahead logs into memory. Where a byte of one is touched first, the kernel
// reads ahead in folios of up to hundreds of KiB, and a sync writes every folio whole in which
// something changed: 366 KB for an entry of 3 KB, with ext4 on Linux 6.18. Badger has no option
// against that.
type pages struct {
	dir  string
	seen time.Time // when files had last come or gone
}

// small tells the kernel not to read ahead in logs that are new. Without this advice all works, more slowly.
func (p *pages) small() {
	dir, err := os.Stat(p.dir)
	if err != nil || dir.ModTime().Equal(p.seen) {
		return
	}
	p.seen = dir.ModTime()
	logs := map[uint64]bool{}
	names, err := filepath.Glob(filepath.Join(p.dir, "*.mem"))
	if err != nil {
		return
	}
	for _, name := range names {
		if f, err := os.Stat(name); err == nil {
			logs[f.Sys().(*syscall.Stat_t).Ino] = true
		}
	}
	maps, err := os.ReadFile("/proc/self/maps")
	if err != nil {
		return
	}
	for line := range strings.Lines(string(maps)) {
		var from, to uintptr
		var mode, offset, device string
		var inode uint64
		if _, err := fmt.Sscan(strings.Replace("0x"+line, "-", " 0x", 1), &from, &to, &mode, &offset, &device, &inode); err == nil && logs[inode] {
			_, _, _ = syscall.Syscall(syscall.SYS_MADVISE, from, to-from, syscall.MADV_RANDOM)
		}
	}
}
