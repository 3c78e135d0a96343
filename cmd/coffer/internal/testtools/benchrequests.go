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

func newBenchRequestsCmd() *cobra.Command {
	var b testnet.RequestBench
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
