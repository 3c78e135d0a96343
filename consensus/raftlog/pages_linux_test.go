//go:build !nonlinux

package raftlog

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The kernel gets the advice for the first write-ahead log and for a later one.
func TestSmallPages(t *testing.T) {
	s := openTest(t, t.TempDir())
	var told []string
	for i := uint64(1); len(told) < 2; i++ {
		if i > 100_000 {
			t.Fatalf("one write-ahead log for %d entries", i)
		}
		if err := s.StoreLogs(entries(100*i, 100*i+99)); err != nil {
			t.Fatal(err)
		}
		logs, err := filepath.Glob(filepath.Join(s.pages.dir, "*.mem"))
		if err != nil {
			t.Fatal(err)
		}
		if newest := slices.Max(logs); !slices.Contains(told, newest) {
			told = append(told, newest)
			if !random(t, newest) {
				t.Errorf("the kernel reads ahead in %s", newest)
			}
		}
	}
}

// random reports whether the kernel's flags for a file's mapping include "rr".
func random(t *testing.T, file string) bool {
	t.Helper()
	smaps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Fatal(err)
	}
	_, of, ok := strings.Cut(string(smaps), file+"\n")
	_, flags, ok2 := strings.Cut(of, "VmFlags: ")
	if !ok || !ok2 {
		t.Fatalf("%s is not mapped", file)
	}
	flags, _, _ = strings.Cut(flags, "\n")
	return slices.Contains(strings.Fields(flags), "rr")
}
