package bench

import (
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/testnet/host"
)

// tenSeconds returns the samples of two nodes, of which the second takes three times as much as the first.
func tenSeconds(cpu time.Duration, written, resident int64, entries uint64) []idleSample {
	start, earlier := time.Unix(1_000, 0), host.Usage{CPU: time.Hour, Written: 1 << 30, Resident: resident}
	after := func(times int64) host.Usage {
		return host.Usage{CPU: earlier.CPU + time.Duration(times)*cpu, Written: earlier.Written + times*written, Resident: (2*times - 1) * resident}
	}
	return []idleSample{
		{start, []host.Usage{earlier, earlier}, 500},
		{start.Add(10 * time.Second), []host.Usage{after(1), after(3)}, 500 + entries},
	}
}

func TestIdleFigures(t *testing.T) {
	current := tenSeconds(125*time.Millisecond, 50_000, 50<<20, 10)
	got, err := compareIdle(current, tenSeconds(500*time.Millisecond, 400_000, 100<<20, 100))
	want := IdleFigures{
		CPURatio: 0.25, WriteRatio: 0.125, MemoryRatio: 0.5, Seconds: 10, Cores: runtime.NumCPU(),
		Current:  IdleNode{CPUPercent: 2.5, WrittenKB: 10, MemoryMiB: 100, Entries: 1},
		Baseline: IdleNode{CPUPercent: 10, WrittenKB: 80, MemoryMiB: 200, Entries: 10},
	}
	if err != nil || got != want {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
	if _, err := compareIdle(current, tenSeconds(time.Second, 0, 100<<20, 100)); err == nil {
		t.Error("a baseline on a file system in memory gave a ratio")
	}
}

func TestIdleWithoutTheBaselineCommit(t *testing.T) {
	if _, err := host.UsageOf(os.Getpid()); err != nil {
		t.Skip("the benchmark does not run here: ", err)
	}
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("GIT_DIR", t.TempDir())
	_, err := IdleBench{Duration: time.Minute, Progress: host.NoProgress}.Run(t.Context())
	if err == nil || !strings.Contains(err.Error(), "git fetch --unshallow") || !strings.Contains(err.Error(), "--baseline") {
		t.Errorf("got %v, want both ways to provide the release", err)
	}
}
