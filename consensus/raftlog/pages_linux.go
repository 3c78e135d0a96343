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

// pages reduces the amount of data that a sync writes.
//
// Badger maps its write-ahead logs into memory. At the first access to a byte, the kernel reads ahead in folios of up
// to hundreds of KiB, and a sync writes every changed folio in full: 366 KB for an entry of 3 KB, with ext4 on Linux
// 6.18. Badger has no option to prevent this.
type pages struct {
	dir  string
	seen time.Time // when a file was last added or removed
}

// small advises the kernel not to read ahead in new logs. If that fails, writes are only slower.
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
