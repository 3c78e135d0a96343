package bench

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/testnet"
	"github.com/coffer-network/coffer/testnet/host"
	"github.com/coffer-network/coffer/testnet/internal/processes"
)

// idleBaseline is the release with which a node at rest is compared.
const idleBaseline = "67cac61eba96a08eda3dbcd46ff8b7b396b35081"

const (
	// idleStartWithin allows for building the chain nodes and generating keys on a busy machine.
	idleStartWithin = 20 * time.Minute
	// idleStopWithin exceeds the 30 s that a testnet gives its processes to stop.
	idleStopWithin = 45 * time.Second
	// idleSampleEvery is the interval between the samples of memory, which rises and falls with garbage collection.
	idleSampleEvery = time.Second
)

// IdleBench measures what a node takes from its machine while nobody uses the cluster.
type IdleBench struct {
	Warmup   time.Duration // between the start of the second network and the measurement
	Duration time.Duration
	Dir      string // where the networks are kept and resumed; empty for a temporary directory
	Self     string // the coffer binary
	Baseline string // the binary of release 67cac61; empty to build it
	Progress host.Progress
}

// IdleFigures compare this program with the baseline. Each ratio is Current's figure divided by Baseline's.
type IdleFigures struct {
	CPURatio    float64 `json:"cpu_ratio"`
	WriteRatio  float64 `json:"write_ratio"`
	MemoryRatio float64 `json:"memory_ratio"`

	Current  IdleNode `json:"current"`
	Baseline IdleNode `json:"baseline"`
	Seconds  float64  `json:"seconds"`
	Cores    int      `json:"cores"`
}

// IdleNode holds the means over a network's nodes, the leader included, and over the time of the measurement.
type IdleNode struct {
	CPUPercent float64 `json:"cpu_percent"`       // of one core
	WrittenKB  float64 `json:"written_kb_per_s"`  // in units of 1,000 bytes
	MemoryMiB  float64 `json:"memory_mib"`        // resident
	Entries    float64 `json:"log_entries_per_s"` // of the whole cluster
}

// Run starts a testnet of each program, and measures both at the same time, so that other work on the machine
// affects them alike.
func (b IdleBench) Run(ctx context.Context) (f IdleFigures, err error) {
	if b.Duration < idleSampleEvery || b.Warmup < 0 {
		return f, fmt.Errorf("--duration must be at least %s, and --warmup must not be negative", idleSampleEvery)
	}
	if _, err := host.UsageOf(os.Getpid()); err != nil {
		return f, fmt.Errorf("this benchmark needs Linux with I/O accounting: %w", err)
	}
	if b.Baseline == "" {
		b.Baseline, err = host.Release{Commit: idleBaseline}.Build(ctx, b.Progress)
		if errors.Is(err, host.ErrNoCommit) {
			err = fmt.Errorf("%w; you can also name that release's program with --baseline", err)
		}
		if err != nil {
			return f, err
		}
	}
	if b.Dir == "" {
		if b.Dir, err = os.MkdirTemp("", "coffer-bench-"); err != nil {
			return f, err
		}
		defer func() {
			if err == nil { // An error may refer to the logs.
				err = os.RemoveAll(b.Dir)
			}
		}()
	}
	// The networks start in turn, because generating keys takes the whole machine.
	baseline, err := b.start(ctx, "baseline", b.Baseline)
	if err != nil {
		return f, err
	}
	defer baseline.stop()
	current, err := b.start(ctx, "current", b.Self)
	if err != nil {
		return f, err
	}
	defer current.stop()
	if err := b.measure(ctx, baseline, current); err != nil {
		return f, err
	}
	return compareIdle(current.samples, baseline.samples)
}

// measure samples the networks after the warm-up.
func (b IdleBench) measure(ctx context.Context, networks ...*idleNetwork) (err error) {
	task := b.Progress.Begin("Measuring both networks at rest", host.Size{Expected: b.Warmup + b.Duration})
	defer func() { task.End(err) }()
	select {
	case <-time.After(b.Warmup):
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	end, first := time.Now().Add(b.Duration), true
	finished := func() bool {
		last := !first && !time.Now().Before(end)
		for _, n := range networks {
			if err = n.sample(ctx, first || last); err != nil {
				err = fmt.Errorf("measure the %s: %w", n.proc.Name(), err)
				return true
			}
		}
		first = false
		return last
	}
	if !host.Until(ctx, idleSampleEvery, finished) {
		return context.Cause(ctx)
	}
	return err
}

// idleNetwork is a testnet that its own program runs, because the genesis and the configuration differ by release.
type idleNetwork struct {
	proc    *host.Proc
	pids    []int // of the nodes
	api     *client.Client
	samples []idleSample
}

// idleSample is the usage of a network's nodes at one moment.
type idleSample struct {
	at     time.Time
	nodes  []host.Usage
	height uint64 // only in the first and the last sample, because asking for it is work for the node
}

func (b IdleBench) start(ctx context.Context, name, program string) (_ *idleNetwork, err error) {
	task := b.Progress.Begin("Starting the "+name+" testnet", host.Size{Expected: 90 * time.Second})
	defer func() { task.End(err) }()
	dir, err := filepath.Abs(filepath.Join(b.Dir, name))
	if err != nil {
		return nil, err
	}
	if program, err = filepath.Abs(program); err != nil {
		return nil, err
	}
	log := filepath.Join(dir, "logs", name+"-testnet.log")
	if err := os.RemoveAll(log); err != nil { // It may announce an earlier start.
		return nil, err
	}
	n := &idleNetwork{}
	n.proc, err = host.StartProc(ctx, host.ProcConfig{
		Name: name + "-testnet", Path: program, Args: []string{"testnet", "--dir", dir}, Dir: dir,
		Env:          os.Environ(), // The testnet finds or builds the chain nodes in the user's caches.
		ReadyTimeout: idleStartWithin, Grace: idleStopWithin,
		Ready: func(context.Context) error {
			if said, err := os.ReadFile(log); err != nil || bytes.Contains(said, []byte("The network is up.")) {
				return err
			}
			return errors.New("the network is not up")
		},
	})
	if err != nil {
		return nil, err
	}
	if err := n.findNodes(dir); err != nil {
		n.stop()
		return nil, err
	}
	return n, nil
}

func (n *idleNetwork) findNodes(dir string) error {
	apis, err := testnet.APIs(dir)
	if err != nil {
		return err
	}
	found, err := processes.Naming("node start --dir " + dir + string(filepath.Separator))
	if err != nil {
		return err
	}
	if len(found) == 0 || len(found) != len(apis) {
		return fmt.Errorf("%d of the %d nodes in %s are running", len(found), len(apis), dir)
	}
	for pid := range found {
		n.pids = append(n.pids, pid)
	}
	n.api, err = client.New(apis[0], nil)
	return err
}

func (n *idleNetwork) stop() {
	_ = n.proc.Stop(context.Background()) // A testnet that had to be killed can still be resumed.
}

func (n *idleNetwork) sample(ctx context.Context, withHeight bool) error {
	s := idleSample{at: time.Now()}
	for _, pid := range n.pids {
		u, err := host.UsageOf(pid)
		if err != nil {
			return err
		}
		s.nodes = append(s.nodes, u)
	}
	if withHeight {
		st, err := n.api.Status(ctx)
		if err != nil {
			return err
		}
		if !st.Ready { // A node that does not work would look economical.
			return fmt.Errorf("a node is not ready: %q", st.NotReady)
		}
		s.height = st.Applied
	}
	n.samples = append(n.samples, s)
	return nil
}

// compareIdle computes the figures from at least two samples of each network.
func compareIdle(current, baseline []idleSample) (IdleFigures, error) {
	now, before := meanNode(current), meanNode(baseline)
	if before.CPUPercent == 0 || before.WrittenKB == 0 {
		return IdleFigures{}, errors.New("the baseline took no processor time or wrote nothing: use a longer --duration, and a --dir on a disk")
	}
	return IdleFigures{
		CPURatio: now.CPUPercent / before.CPUPercent, WriteRatio: now.WrittenKB / before.WrittenKB, MemoryRatio: now.MemoryMiB / before.MemoryMiB,
		Current: now, Baseline: before, Seconds: current[len(current)-1].at.Sub(current[0].at).Seconds(), Cores: runtime.NumCPU(),
	}, nil
}

func meanNode(samples []idleSample) (mean IdleNode) {
	first, last := samples[0], samples[len(samples)-1]
	seconds, nodes := last.at.Sub(first.at).Seconds(), float64(len(first.nodes))
	for i, u := range last.nodes {
		mean.CPUPercent += 100 * (u.CPU - first.nodes[i].CPU).Seconds() / seconds / nodes
		mean.WrittenKB += float64(u.Written-first.nodes[i].Written) / 1000 / seconds / nodes
	}
	for _, s := range samples {
		for _, u := range s.nodes {
			mean.MemoryMiB += float64(u.Resident) / (1 << 20) / float64(len(samples)) / nodes
		}
	}
	mean.Entries = float64(last.height-first.height) / seconds
	return mean
}
