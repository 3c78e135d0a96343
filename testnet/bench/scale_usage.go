package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/coffer-network/coffer/node/config"
)

// usage is what a process has consumed, according to Linux.
type usage struct {
	parent      int
	cpuSeconds  float64 // includes the child processes that have ended
	residentMiB float64
}

func readUsage(pid int) (usage, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return usage{}, err
	}
	return parseUsage(string(b))
}

// parseUsage reads a line of /proc/PID/stat, whose fields proc(5) numbers from 1.
func parseUsage(stat string) (u usage, err error) {
	const ticksPerSecond = 100
	fields := strings.Fields(stat[strings.LastIndexByte(stat, ')')+1:]) // The name, field 2, may contain spaces.
	if len(fields) < 22 {
		return u, errors.New("the status of a process is incomplete")
	}
	field := func(number int) float64 {
		value, invalid := strconv.ParseFloat(fields[number-3], 64)
		err = errors.Join(err, invalid)
		return value
	}
	u.parent = int(field(4))
	u.cpuSeconds = (field(14) + field(15) + field(16) + field(17)) / ticksPerSecond
	u.residentMiB = field(24) * float64(os.Getpagesize()) / (1 << 20)
	return u, err
}

// membersUsage returns the processor time of all members together with their child processes, and the resident memory
// of the largest member without them.
func (n *scaleNet) membersUsage() (total usage, err error) {
	members := map[int]bool{}
	for _, member := range n.Nodes {
		pid := member.Proc().Pid()
		u, err := readUsage(pid)
		if err != nil {
			return total, fmt.Errorf("read the usage of %s: %w", member.Name, err)
		}
		members[pid] = true
		total.cpuSeconds, total.residentMiB = total.cpuSeconds+u.cpuSeconds, max(total.residentMiB, u.residentMiB)
	}
	entries, err := os.ReadDir("/proc")
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil {
			if u, err := readUsage(pid); err == nil && members[u.parent] {
				total.cpuSeconds += u.cpuSeconds
			}
		}
	}
	return total, err
}

// sessions returns how often members have left a signing session with an outcome, which is signed or failed. A session
// counts once for each of its members.
func (n *scaleNet) sessions(ctx context.Context, outcome string) (count int, err error) {
	for i := range n.Nodes {
		value, err := n.metric(ctx, i, "coffer_session_total", `outcome="`+outcome+`"`)
		if err != nil {
			return 0, err
		}
		count += int(value)
	}
	return count, nil
}

// metric returns the sum of those series of a member's metric that have a label, or of all if label is empty.
func (n *scaleNet) metric(ctx context.Context, member int, name, label string) (float64, error) {
	dir := n.NodeDir(member)
	cfg, err := config.Load(dir)
	if err != nil {
		return 0, err
	}
	token, err := os.ReadFile(filepath.Join(dir, "operator-token"))
	if err != nil {
		return 0, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+cfg.Operator+"/metrics", nil)
	if err != nil {
		return 0, err
	}
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return 0, fmt.Errorf("read the metrics of %s: %s", n.Nodes[member].Name, response.Status)
	}
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, err
	}
	return sumSeries(string(text), name, label)
}

func sumSeries(text, name, label string) (total float64, err error) {
	for line := range strings.Lines(text) {
		if !strings.HasPrefix(line, name+"{") && !strings.HasPrefix(line, name+" ") || !strings.Contains(line, label) {
			continue
		}
		value, err := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' '):]), 64)
		if err != nil {
			return 0, fmt.Errorf("read the metric %s: %w", name, err)
		}
		total += value
	}
	return total, nil
}
