package testtools

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"text/tabwriter"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/testnet"
	"github.com/spf13/cobra"
)

func newBenchLimitsCmd() *cobra.Command {
	var b testnet.LimitBench
	var asJSON bool
	cmd := &cobra.Command{
		Use: "limits", Short: "Benchmark a client's latency while another client exhausts its limits",
		Long: `Measures an ordinary client's reads, signed requests and USDT payouts on a testnet, first alone
and then alongside a greedy client. The greedy client uses everything that the API's limits allow
one address, on every node: streams, long polls, unfinished request bodies, exports, state
snapshots, proofs, quotes and forged requests.

The command fails if a call of the ordinary client is rejected, or if one of its payouts is not
signed within a minute.`,
		Example: "  coffer bench limits\n  coffer bench limits --dir ./net --duration 5s --json",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if b.Self, err = os.Executable(); err != nil {
				return err
			}
			b.Progress = testnet.NewProgress(cmd.ErrOrStderr())
			b.Log = slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), &slog.HandlerOptions{Level: slog.LevelWarn}))
			f, err := b.Run(cmd.Context())
			if err != nil {
				return err
			}
			if asJSON {
				return json.NewEncoder(cmd.OutOrStdout()).Encode(f)
			}
			t := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 4, 2, ' ', 0)
			fmt.Fprintln(t, "MEDIAN / LONGEST (COUNT)\tALONE\tWITH THE GREEDY CLIENT")
			cell := func(l testnet.Latency) string { return fmt.Sprintf("%.1f / %.1f ms (%d)", l.Median, l.Max, l.Count) }
			fmt.Fprintf(t, "read\t%s\t%s\n", cell(f.Alone.Reads), cell(f.Beside.Reads))
			fmt.Fprintf(t, "signed request\t%s\t%s\n", cell(f.Alone.Requests), cell(f.Beside.Requests))
			fmt.Fprintf(t, "payout signed and sent\t%s\t%s\n", cell(f.Alone.Payouts), cell(f.Beside.Payouts))
			fmt.Fprintf(t, "\n%d nodes on %d cores admitted %d calls of the greedy client and rejected %d\n", f.Nodes, f.Cores, f.GreedyAdmitted, f.GreedyRefused)
			return t.Flush()
		},
	}
	f := cmd.Flags()
	f.StringVar(&b.Dir, "dir", "", "directory of a running testnet (default: start a testnet with four nodes)")
	f.DurationVar(&b.Duration, "duration", 20*time.Second, "duration of each of the two measurements")
	f.BoolVar(&asJSON, "json", false, "print one JSON document on the last line")
	return cmd
}
