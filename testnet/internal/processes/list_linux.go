//go:build !nonlinux

package processes

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// list reads /proc, because a minimal Linux system has no ps.
func list() (map[int]string, error) {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil, err
	}
	all := map[int]string{}
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		line, err := os.ReadFile(filepath.Join("/proc", entry.Name(), "cmdline"))
		if err != nil {
			continue // The process has ended.
		}
		all[pid] = strings.TrimSpace(strings.ReplaceAll(string(line), "\x00", " "))
	}
	return all, nil
}
