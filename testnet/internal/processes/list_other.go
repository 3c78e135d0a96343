//go:build !linux || nonlinux

package processes

import (
	"fmt"
	"os/exec"
	"strconv"
	"strings"
)

func list() (map[int]string, error) {
	out, err := exec.Command("ps", "-A", "-ww", "-o", "pid=", "-o", "args=").Output()
	if err != nil {
		return nil, fmt.Errorf("list processes with ps: %w", err)
	}
	all := map[int]string{}
	for row := range strings.Lines(string(out)) {
		first, line, _ := strings.Cut(strings.TrimSpace(row), " ")
		if pid, err := strconv.Atoi(first); err == nil {
			all[pid] = strings.TrimSpace(line)
		}
	}
	return all, nil
}
