package host

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

// Usage is what a process has taken from the machine, without its children.
type Usage struct {
	CPU      time.Duration // since its start
	Written  int64         // bytes that it has caused to be written to a disk since its start, in whole pages
	Resident int64         // bytes of memory now
}

// UsageOf returns the usage of a running process. It needs Linux.
func UsageOf(pid int) (Usage, error) {
	written, err := procNumber(pid, "io", "write_bytes:")
	if err != nil {
		return Usage{}, err
	}
	residentKiB, err := procNumber(pid, "status", "VmRSS:")
	return Usage{CPU: CPUTime(pid), Written: written, Resident: residentKiB << 10}, err
}

// procNumber returns the number that follows a label in one of a process's files under /proc.
func procNumber(pid int, file, label string) (int64, error) {
	path := fmt.Sprintf("/proc/%d/%s", pid, file)
	b, err := os.ReadFile(path)
	if err != nil {
		return 0, fmt.Errorf("measure a process: %w", err)
	}
	for line := range strings.Lines(string(b)) {
		if f := strings.Fields(line); len(f) > 1 && f[0] == label {
			return strconv.ParseInt(f[1], 10, 64)
		}
	}
	return 0, fmt.Errorf("measure a process: %s has no %q", path, label)
}
