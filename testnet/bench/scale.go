package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/testnet/host"
)

// ScaleBench measures how the cost of a cluster grows with its accounts, its open payouts and its committee. Each
// element of Accounts, Withdrawals, Solana, ICP and Committees is one measurement on a network of its own.
type ScaleBench struct {
	Accounts    []int         // numbers of funded accounts
	Transfers   int           // finished transfers per generated account, already archived
	Probe       time.Duration // for how long the API's latency is measured
	Withdrawals []int         // numbers of simultaneous withdrawals
	Solana      []int         // numbers of simultaneous withdrawals of SOL alone
	ICP         []int         // the same for ICP
	Committees  []Committee
	Delay       time.Duration // between the members of a committee, in each direction

	Dir      string    // keeps the prepared networks for later runs; if empty, a temporary directory is used
	Self     string    // the coffer binary
	Out      io.Writer // receives each result as soon as it exists
	Progress host.Progress
	Log      *slog.Logger
}

// Committee is a number of members N, of which M sign together.
type Committee struct {
	M int `json:"m"`
	N int `json:"n"`
}

func (c Committee) String() string { return fmt.Sprintf("%d of %d", c.M, c.N) }

// usualCommittee runs the measurements of accounts and withdrawals.
var usualCommittee = Committee{M: 3, N: 4}

// ScaleFigures holds the results of the measurements that succeeded.
type ScaleFigures struct {
	OK          bool     `json:"ok"` // every measurement ran and passed its safety checks
	Failures    []string `json:"failures"`
	MissedGoals []string `json:"missed_goals"` // They do not affect OK.
	Cores       int      `json:"cores"`        // which all members and chain nodes share

	Accounts    []AccountFigures    `json:"accounts"`
	Withdrawals []WithdrawalFigures `json:"withdrawals"`
	Solana      []AloneFigures      `json:"solana"`
	ICP         []AloneFigures      `json:"icp"`
	Committees  []CommitteeFigures  `json:"committees"`
}

const (
	// The deposits of a prepared network fund this many accounts and withdrawals.
	maxScaleAccounts    = 1_000_000
	maxScaleWithdrawals = 5_000

	// scaleTimeout ends a measurement that is stuck. The longest takes about half of it on two cores.
	scaleTimeout = 2 * time.Hour
)

// Check returns an error if the sizes cannot be measured.
func (b ScaleBench) Check() error {
	for _, n := range b.Accounts {
		if n < 1 || n > maxScaleAccounts {
			return fmt.Errorf("the number of accounts is %d, but it must be between 1 and %d", n, maxScaleAccounts)
		}
	}
	for _, n := range slices.Concat(b.Withdrawals, b.Solana, b.ICP) {
		if n < len(withdrawalMix) || n > maxScaleWithdrawals {
			return fmt.Errorf("the number of withdrawals is %d, but it must be between %d and %d", n, len(withdrawalMix), maxScaleWithdrawals)
		}
	}
	for _, c := range b.Committees {
		if c.N < 4 || c.N > ledger.MaxMembers || 2*c.M <= c.N || c.M > c.N-c.byzantine() {
			return fmt.Errorf("a committee of %s is not supported: it needs 4 to %d members, and a majority as its threshold that leaves room for failures", c, ledger.MaxMembers)
		}
	}
	switch {
	case b.Transfers < 0 || b.Transfers > 100:
		return fmt.Errorf("the number of transfers per account is %d, but it must be between 0 and 100", b.Transfers)
	case b.Probe < time.Second || b.Probe > 10*time.Minute:
		return fmt.Errorf("the probe lasts %s, but it must last between 1s and 10m", b.Probe)
	case b.Delay < 0 || b.Delay > 500*time.Millisecond:
		return fmt.Errorf("the delay is %s, but it must be between 0 and 500ms", b.Delay)
	}
	return nil
}

// byzantine returns the largest number of Byzantine members that the committee can tolerate.
func (c Committee) byzantine() int { return (c.N - 1) / 3 }

// scaleRun is one run of a ScaleBench.
type scaleRun struct {
	ScaleBench
	figures    ScaleFigures
	signatures map[int]*signatureCosts // by the number of signers
}

// Run continues after a measurement has failed, and records the failure in the figures. The directory of a failed
// measurement is kept, with its logs.
func (b ScaleBench) Run(ctx context.Context) (_ ScaleFigures, err error) {
	if err := b.Check(); err != nil {
		return ScaleFigures{}, err
	}
	if _, err := readUsage(os.Getpid()); err != nil {
		return ScaleFigures{}, fmt.Errorf("this benchmark needs the /proc file system of Linux: %w", err)
	}
	temporary := b.Dir == ""
	if temporary {
		b.Dir, err = os.MkdirTemp("", "coffer-bench-")
	} else {
		b.Dir, err = filepath.Abs(b.Dir)
	}
	if err != nil {
		return ScaleFigures{}, err
	}
	unlock, err := host.LockDir(b.Dir)
	if err != nil {
		return ScaleFigures{}, err
	}
	defer unlock()

	r := &scaleRun{ScaleBench: b, signatures: map[int]*signatureCosts{}, figures: ScaleFigures{
		Cores: runtime.NumCPU(), Failures: []string{}, MissedGoals: []string{},
	}}
	f := &r.figures
	f.Accounts = measureEach(ctx, r, "accounts", b.Accounts, r.measureAccounts)
	f.Withdrawals = measureEach(ctx, r, "withdrawals", b.Withdrawals, r.measureWithdrawals)
	f.Solana = measureEach(ctx, r, "solana", b.Solana, r.measureAlone(solanaCoin))
	f.ICP = measureEach(ctx, r, "icp", b.ICP, r.measureAlone(icpCoin))
	f.Committees = measureEach(ctx, r, "committee", b.Committees, r.measureCommittee)
	for _, w := range f.Withdrawals {
		f.MissedGoals = append(f.MissedGoals, w.missedGoals()...)
	}
	f.OK = len(f.Failures) == 0
	if temporary && (f.OK || ctx.Err() != nil) {
		err = os.RemoveAll(b.Dir)
	}
	return *f, errors.Join(err, ctx.Err(), f.print(b.Out))
}

// measureEach runs one part of the benchmark at each size, and returns the results of those that succeeded.
func measureEach[Size any, Result column](ctx context.Context, r *scaleRun, part string, sizes []Size,
	measure func(ctx context.Context, dir string, size Size) (Result, error)) []Result {
	results := []Result{}
	for i, size := range sizes {
		if ctx.Err() != nil {
			break
		}
		dir := filepath.Join(r.Dir, fmt.Sprintf("%s-%d", part, i+1))
		limited, cancel := context.WithTimeout(ctx, scaleTimeout)
		result, err := measure(limited, dir, size)
		if err != nil && errors.Is(limited.Err(), context.DeadlineExceeded) {
			err = fmt.Errorf("the measurement did not finish within %s: choose a smaller size or a faster machine", scaleTimeout)
		}
		cancel()
		if err == nil {
			results = append(results, result)
			err = errors.Join(printColumns(r.Out, []Result{result}), os.RemoveAll(dir))
		}
		if err != nil {
			failure := fmt.Sprintf("%s, %v: %v (the logs are below %s)", part, size, err, r.Dir)
			r.figures.Failures = append(r.figures.Failures, failure)
			r.Progress.Say("Failed: " + failure)
		}
	}
	return results
}

// step shows the progress of f, and names it in its error.
func (r *scaleRun) step(label string, f func() error) error {
	task := r.Progress.Begin(label, host.Size{})
	err := f()
	task.End(err)
	if err != nil {
		return fmt.Errorf("%s: %w", label, err)
	}
	return nil
}

// latencyOf summarizes at least one duration.
func latencyOf(durations []time.Duration) Latency {
	millis := make([]float64, len(durations))
	for i, d := range durations {
		millis[i] = float64(d.Microseconds()) / 1000
	}
	return Latency{Count: len(millis), Median: median(millis), Max: slices.Max(millis)}
}
