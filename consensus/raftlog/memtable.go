package raftlog

import (
	"os"
	"strings"
)

const (
	// memTableSize is the smallest power of two whose transactions, which may hold 15% of it, fit an entry of
	// MaxEntry bytes. Badger allocates the memtable on the heap, where it also raises the garbage collector's
	// goal, and maps a write-ahead log of the same content. A node therefore pays for it three times.
	memTableSize = 8 << 20
	// releasedMemTableSize is the size that releases up to 67cac61 use.
	releasedMemTableSize = 64 << 20
)

// memTableFor returns the size of the memtables with which the store in dir can be opened.
//
// After a crash, Badger replays each write-ahead log into one memtable, and ends the process if it does not fit.
// It creates a log with twice the size of its memtable, and truncates it during the replay. A log of any other
// length may therefore come from an earlier release, whose size then applies until the store is closed.
func memTableFor(dir string) int64 {
	files, _ := os.ReadDir(dir) // Badger creates a missing directory, and reports any other error.
	for _, f := range files {
		if !strings.HasSuffix(f.Name(), ".mem") {
			continue
		}
		if info, err := f.Info(); err != nil || info.Size() != 2*memTableSize {
			return releasedMemTableSize
		}
	}
	return memTableSize
}
