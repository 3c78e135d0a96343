package testtools

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"text/tabwriter"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/testnet/bench"
	"github.com/coffer-network/coffer/testnet/host"
	"github.com/spf13/cobra"
)

func newBenchCmd() *cobra.Command {
	return cli.Group(&cobra.Command{
		Use: "bench", Short: "Run benchmarks that compare Coffer with a baseline",
		Example: "  coffer bench sign --json\n  coffer bench requests --json",
	}, newBenchSignCmd(), newBenchRequestsCmd(), newBenchLimitsCmd(), newBenchIdleCmd(), newBenchScaleCmd())
}

func newBenchSignCmd() *cobra.Command {
	var b bench.SignBench
	var asJSON bool
	cmd := &cobra.Command{
		Use: "sign", Short: "Benchmark threshold signing against tss-lib alone",
		Long: `Measures the following, one after the other in a single run:

  * An ECDSA signature by m members over loopback, including everything that a node does for it,
    such as a child process for each member's session. The baselines are the same signature
    without child processes, and tss-lib alone in one process.
  * FROST signatures (BIP-340 and Ed25519), compared with signatures by tss-lib.
  * A Bitcoin transaction with 100 Taproot inputs.
  * The generation of pre-parameters, compared with the generator of tss-lib.
  * The delay that a failed member adds to a signature, if enough members remain for a retry.`,
		Example: "  coffer bench sign --json\n  coffer bench sign --rounds 10 --library 2",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			b.Progress = host.NewProgress(cmd.ErrOrStderr())
			f, err := b.Run(cmd.Context())
			if err != nil {
				return err
			}
			if asJSON {
				return json.NewEncoder(cmd.OutOrStdout()).Encode(f)
			}
			out := cmd.OutOrStdout()
			fmt.Fprintf(out, "%d of %d members, %d cores, %d alternating rounds\n", f.M, f.N, f.Cores, f.Rounds)
			fmt.Fprintf(out, "signature      cluster %.2f s CPU, library %.2f s CPU, ratio %.2f\n", mean(f.ClusterCPU), mean(f.LibraryCPU), f.CPURatio)
			fmt.Fprintf(out, "               cluster %.2f s wall, library %.2f s wall, ratio %.2f\n", mean(f.ClusterWall), mean(f.LibraryWall), f.WallRatio)
			fmt.Fprintf(out, "child process  without it %.2f s CPU (ratio %.2f) and %.2f s wall (ratio %.2f)\n", mean(f.InProcessCPU), f.ChildCPURatio, mean(f.InProcessWall), f.ChildWallRatio)
			fmt.Fprintf(out, "FROST          BIP-340 %.1f ms CPU, %.4f of the library's ECDSA\n", 1000*mean(f.SchnorrCPU), f.SchnorrCPURatio)
			fmt.Fprintf(out, "               Ed25519 %.1f ms CPU, %.4f of the library's %.0f ms\n", 1000*mean(f.Ed25519CPU), f.Ed25519CPURatio, 1000*mean(f.Ed25519LibraryCPU))
			fmt.Fprintf(out, "100 inputs     %.2f s to build and sign the transaction on every member\n", f.HundredInputs)
			if len(f.MuteAdds) > 0 {
				fmt.Fprintf(out, "failed member  adds %.2f s if it never joins, %.2f s if it is killed during the session\n", mean(f.MuteAdds), mean(f.KilledAdds))
			}
			if b.Library > 0 {
				fmt.Fprintf(out, "pre-parameters Coffer %.1f s CPU, library %.1f s CPU, ratio %.2f\n", mean(f.PreParams), mean(f.PreParamsOther), f.PreParamsRatio)
			}
			return nil
		},
	}
	f := cmd.Flags()
	f.IntVar(&b.N, "nodes", 4, "number of members")
	f.IntVar(&b.M, "threshold", 3, "number of members that sign together")
	f.IntVar(&b.Rounds, "rounds", 5, "number of signatures for each measurement")
	f.IntVar(&b.Library, "library", 2, "sets of pre-parameters to generate with tss-lib, about 50 CPU seconds each (0 skips the comparison)")
	f.BoolVar(&asJSON, "json", false, "print one JSON document on the last line")
	return cmd
}

func mean(xs []float64) float64 {
	var s float64
	for _, x := range xs {
		s += x
	}
	return s / float64(max(len(xs), 1))
}

func newBenchRequestsCmd() *cobra.Command {
	var b bench.RequestBench
	var asJSON bool
	cmd := &cobra.Command{
		Use: "requests", Short: "Benchmark request throughput against etcd, rqlite and Raft alone",
		Long: `Measures the throughput of four systems with three members each. They run one after the other, so
that each has the machine to itself, and every client waits for a response before it sends again.

  Coffer   signed requests through the public API
  etcd     puts of the same size, through its own gRPC client
  rqlite   writes of the same size, over HTTP
  Raft     log entries that do nothing, on the node's log store

Each client has its own account and turns "Require payout list" on and off, so every request is
accepted and changes the ledger. The requests are signed before the measurement starts. Verifying
signatures is a large part of the cost, so the result depends on --wallet. The CPU columns show
the processor time that the three members together spend on one request.

The first run builds etcd and rqlite at pinned versions, which takes several minutes.`,
		Example: "  coffer bench requests --json\n  coffer bench requests --duration 1s --rounds 1 --clients 1,64 --without rqlite",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if b.Self, err = os.Executable(); err != nil {
				return err
			}
			b.Progress = host.NewProgress(cmd.ErrOrStderr())
			b.Log = slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), &slog.HandlerOptions{Level: slog.LevelWarn}))
			f, err := b.Run(cmd.Context())
			if err != nil {
				return err
			}
			if asJSON {
				return json.NewEncoder(cmd.OutOrStdout()).Encode(f)
			}
			t := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 4, 2, ' ', 0)
			fmt.Fprintf(t, "CLIENTS\tCOFFER/S\tETCD/S\tRQLITE/S\tRAFT/S\tCOFFER CPU\tETCD CPU\tRQLITE CPU\n")
			for _, r := range f.Rows {
				fmt.Fprintf(t, "%d\t%.0f\t%.0f\t%.0f\t%.0f\t%.0f µs\t%.0f µs\t%.0f µs\n",
					r.Clients, r.Coffer, r.Etcd, r.Rqlite, r.Raft, r.CofferCPU, r.EtcdCPU, r.RqliteCPU)
			}
			return t.Flush()
		},
	}
	f := cmd.Flags()
	f.IntSliceVar(&b.Clients, "clients", []int{1, 64, 256}, "numbers of concurrent clients, one row for each")
	f.DurationVar(&b.Duration, "duration", 5*time.Second, "duration of one measurement")
	f.IntVar(&b.Rounds, "rounds", 3, "how often to repeat each measurement; the median is reported")
	f.StringVar(&b.Wallet, "wallet", "solana", "type of wallet that signs: solana (Ed25519), eth (EIP-191), btc or p2tr (BIP-322)")
	f.StringSliceVar(&b.Without, "without", nil, "systems to skip: etcd, rqlite")
	f.BoolVar(&asJSON, "json", false, "print one JSON document on the last line")
	return cmd
}

func newBenchLimitsCmd() *cobra.Command {
	var b bench.LimitBench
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
			b.Progress = host.NewProgress(cmd.ErrOrStderr())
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
			cell := func(l bench.Latency) string { return fmt.Sprintf("%.1f / %.1f ms (%d)", l.Median, l.Max, l.Count) }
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
