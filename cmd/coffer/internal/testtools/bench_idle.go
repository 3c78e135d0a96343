package testtools

import (
	"encoding/json"
	"fmt"
	"os"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/testnet/bench"
	"github.com/coffer-network/coffer/testnet/host"
	"github.com/spf13/cobra"
)

func newBenchIdleCmd() *cobra.Command {
	var b bench.IdleBench
	var asJSON bool
	cmd := &cobra.Command{
		Use: "idle", Short: "Benchmark a node at rest against release 67cac61",
		Long: `Starts one testnet with this program and one with release 67cac61, leaves both unused, and measures
them at the same time. It reports a node's processor time, bytes written to disk and resident
memory, as means over the four nodes. The idle child processes that wait for signing sessions are
not included. The benchmark needs Linux.

The first run builds the release, which needs Go and a clone of Coffer with its whole history as
the working directory. In a shallow clone, run "git fetch --unshallow" first. Without a clone, name
the release's program with --baseline.`,
		Example: "  coffer bench idle --json\n  coffer bench idle --warmup 0s --duration 5s --dir ./idle",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if b.Self, err = os.Executable(); err != nil {
				return err
			}
			b.Progress = host.NewProgress(cmd.ErrOrStderr())
			f, err := b.Run(cmd.Context())
			if err != nil {
				return err
			}
			if asJSON {
				return json.NewEncoder(cmd.OutOrStdout()).Encode(f)
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), idleTable,
				f.Current.CPUPercent, f.Baseline.CPUPercent, f.CPURatio, f.Current.WrittenKB, f.Baseline.WrittenKB, f.WriteRatio,
				f.Current.MemoryMiB, f.Baseline.MemoryMiB, f.MemoryRatio, f.Current.Entries, f.Baseline.Entries)
			return err
		},
	}
	f := cmd.Flags()
	f.DurationVar(&b.Warmup, "warmup", 2*time.Minute, "time that the networks run before the measurement")
	f.DurationVar(&b.Duration, "duration", 2*time.Minute, "duration of the measurement")
	f.StringVar(&b.Dir, "dir", "", "directory that keeps both networks for the next run (default: a temporary one)")
	f.StringVar(&b.Baseline, "baseline", "", "program of release 67cac61 (default: build it from the clone)")
	f.BoolVar(&asJSON, "json", false, "print one JSON document on the last line")
	return cmd
}

const idleTable = `A NODE AT REST       CURRENT  67CAC61  RATIO
percent of a core    %7.1f  %7.1f  %5.2f
KB written a second  %7.1f  %7.1f  %5.2f
MiB of memory        %7.0f  %7.0f  %5.2f
log entries a second %7.1f  %7.1f
`
