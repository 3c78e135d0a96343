package bench

import (
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"testing"

	"github.com/coffer-network/coffer/testnet"
	"github.com/coffer-network/coffer/testnet/host"
	"golang.org/x/sys/unix"
)

var keep = flag.String("keep", "", "absolute path of a directory in which the benchmarks keep their networks, their logs and the idle figures")

const busyCores, busyLoops = 2, 8

// BenchmarkBusyMachine runs the lending demo, a key refresh and a burst of Ethereum payouts on two cores, first idle
// and then beside busy loops. It fails if a phase fails, and only reports the ratios. If the busy half runs alone, it
// uses the idle figures that an earlier run left in the directory of -keep.
func BenchmarkBusyMachine(b *testing.B) {
	dir, program := cmp.Or(*keep, b.TempDir()), buildCoffer(b)
	check(b, os.MkdirAll(dir, 0o700))
	pin(b, busyCores)
	idleFile := filepath.Join(dir, "idle.json")
	b.Run("idle", func(b *testing.B) {
		figures, err := json.Marshal(measurePhases(b, startNetwork(b, program, dir), nil))
		check(b, err)
		check(b, os.WriteFile(idleFile, figures, 0o600))
	})
	b.Run("busy", func(b *testing.B) {
		var idle phaseCosts
		if figures, err := os.ReadFile(idleFile); !errors.Is(err, fs.ErrNotExist) {
			check(b, errors.Join(err, json.Unmarshal(figures, &idle)))
		}
		for range busyLoops { // Like the nodes, the loops stay in the session and control group of this process.
			loop, err := host.StartProc(b.Context(), host.ProcConfig{Name: "loop", Path: "/bin/sh", Args: []string{"-c", "while :; do :; done"}, Dir: b.TempDir()})
			check(b, err)
			b.Cleanup(loop.Kill)
		}
		measurePhases(b, startNetwork(b, program, dir), idle)
	})
}

func buildCoffer(b *testing.B) string {
	program := filepath.Join(b.TempDir(), "coffer")
	if out, err := exec.CommandContext(b.Context(), "go", "build", "-o", program, "../../cmd/coffer").CombinedOutput(); err != nil {
		b.Fatalf("%v: %s", err, out)
	}
	return program
}

// startNetwork starts a new network below parent.
func startNetwork(b *testing.B, program, parent string) *scaleNet {
	dir, err := os.MkdirTemp(parent, filepath.Base(b.Name())+"-")
	check(b, err)
	fmt.Println("The logs are in", filepath.Join(dir, "logs"))
	n, err := testnet.Start(b.Context(), testnet.Options{
		Dir: dir, N: 4, M: 3, F: 1, Self: program, Progress: host.NewProgress(os.Stdout), Log: slog.Default(),
	})
	check(b, err)
	b.Cleanup(n.Stop)
	return &scaleNet{Network: n}
}

// pin restricts this process and its future children to a number of cores until the benchmark ends.
func pin(b *testing.B, cores int) {
	var allowed, chosen unix.CPUSet
	check(b, unix.SchedGetaffinity(0, &allowed))
	for cpu := 0; chosen.Count() < min(cores, allowed.Count()); cpu++ {
		if allowed.IsSet(cpu) {
			chosen.Set(cpu)
		}
	}
	apply := func(set *unix.CPUSet) {
		threads, err := os.ReadDir("/proc/self/task")
		check(b, err)
		for _, thread := range threads {
			id, err := strconv.Atoi(thread.Name())
			check(b, err)
			if err := unix.SchedSetaffinity(id, set); !errors.Is(err, unix.ESRCH) {
				check(b, err)
			}
		}
	}
	apply(&chosen)
	b.Cleanup(func() { apply(&allowed) })
	fmt.Printf("The benchmark uses %d of %d cores.\n", chosen.Count(), runtime.NumCPU())
}

func check(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}
