package testnet

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/coffer-network/coffer/testnet/internal/chaosreport"
	"github.com/coffer-network/coffer/testnet/internal/host"
	"github.com/ethereum/go-ethereum/common"
)

// BitcoinBlockEvery was the time between Bitcoin blocks of release 0.1.0's test network.
//
// Deprecated: Choose a time in BitcoinConfig.Every.
const BitcoinBlockEvery = 2 * time.Second

// BuildBTCD returns the path of the Bitcoin node's program.
//
// Deprecated: Use FindBTCD.
func BuildBTCD(ctx context.Context, progress Progress) (path string, err error) {
	return FindBTCD(ctx, progress)
}

// EthNodeConfig describes the Ethereum development node.
//
// Deprecated: Use EthereumConfig.
type EthNodeConfig struct {
	DataDir    string
	Port       int // on loopback
	ChainID    uint64
	BlockEvery time.Duration
	Fund       []common.Address
}

// EthNodeMain runs the Ethereum node with command-line arguments until ctx ends.
//
// Deprecated: Run the program from FindEthNode.
func EthNodeMain(ctx context.Context, args []string) error {
	return runEthNode(ctx, args, func(url string) { fmt.Println("ready", url) })
}

// RunEthNode runs the Ethereum node as a child process until ctx ends. It calls ready once the node listens.
//
// Deprecated: Use StartEthereum.
func RunEthNode(ctx context.Context, cfg EthNodeConfig, ready func(url string)) error {
	var fund []string
	for _, a := range cfg.Fund {
		fund = append(fund, a.Hex())
	}
	return runEthNode(ctx, []string{
		"--datadir", cfg.DataDir, "--port", strconv.Itoa(cfg.Port), "--chain-id", strconv.FormatUint(cfg.ChainID, 10),
		"--block-every", cfg.BlockEvery.String(), "--fund", strings.Join(fund, ","),
	}, ready)
}

func runEthNode(ctx context.Context, args []string, ready func(url string)) error {
	program, err := FindEthNode(ctx, NewProgress(os.Stderr))
	if err != nil {
		return err
	}
	err = runProgram(ctx, program, args, os.Stderr, func(line string) {
		if url, ok := strings.CutPrefix(line, "ready "); ok {
			ready(url)
		}
	})
	if err != nil && !errors.Is(err, ctx.Err()) { // The end of ctx is the normal way to stop.
		return fmt.Errorf("ethereum node: %w", err)
	}
	return nil
}

// runProgram passes each line of a program's standard output to onLine. It sends SIGTERM when ctx ends.
func runProgram(ctx context.Context, program string, args []string, stderr io.Writer, onLine func(string)) error {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stderr, cmd.WaitDelay = stderr, time.Minute
	cmd.SysProcAttr = host.ChildAttributes()
	runtime.LockOSThread() // The parent-death signal fires when the thread that started the child ends.
	defer runtime.UnlockOSThread()
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	for r := bufio.NewReader(stdout); ; {
		line, err := r.ReadString('\n')
		if err != nil {
			return cmd.Wait()
		}
		onLine(strings.TrimSuffix(line, "\n"))
	}
}

// Chaos describes a chaos test.
//
// Deprecated: Use Trial of package testnet/chaos.
type Chaos struct {
	Seed       uint64
	Duration   time.Duration // of load and faults
	RaftMillis int           // heartbeat and election timeout of the nodes
	Untimed    bool          // report timings without checking them
	Self       string        // the coffer binary
	Say        io.Writer     // receives the events, the progress and the logged errors
	Progress   Progress      // not used
	Log        *slog.Logger  // not used
}

// Run runs "coffer chaos" and returns its report. A failed check is in the report and is not an error.
// It uses the command because package testnet/chaos imports this package.
func (c Chaos) Run(ctx context.Context) (ChaosReport, error) {
	var last string
	err := runProgram(ctx, c.Self, []string{
		"chaos", "--json", "--seed", strconv.FormatUint(c.Seed, 10), "--duration", c.Duration.String(),
		"--raft-millis", strconv.Itoa(c.RaftMillis), "--untimed=" + strconv.FormatBool(c.Untimed),
	}, c.Say, func(line string) { last = line })
	var report ChaosReport
	if json.Unmarshal([]byte(last), &report) != nil || report.Detail.N == 0 {
		return ChaosReport{}, errors.Join(fmt.Errorf("coffer chaos ended without a report: %q", last), err)
	}
	return report, nil
}

// ChaosReport is the result of a chaos test.
//
// Deprecated: Use Report of package testnet/chaos.
type ChaosReport = chaosreport.Report

// ChaosDetail holds the measurements behind a ChaosReport.
//
// Deprecated: Use Detail of package testnet/chaos.
type ChaosDetail = chaosreport.Detail

// Spread summarizes durations in milliseconds.
//
// Deprecated: Use Spread of package testnet/chaos.
type Spread = chaosreport.Spread
