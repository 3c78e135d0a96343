package testtools

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/operation"
	"github.com/coffer-network/coffer/internal/mishap"
	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/testnet/chaos"
	"github.com/coffer-network/coffer/testnet/host"
	"github.com/coffer-network/coffer/testnet/traitor"
	"github.com/spf13/cobra"
)

func newChaosCmd() *cobra.Command {
	var c chaos.Trial
	var asJSON bool
	cmd := &cobra.Command{
		Use: "chaos", Short: "Test a local cluster with crashes, partitions and a Byzantine member",
		Long: `Runs four nodes against real chain nodes, under a load of signed requests that includes borrows
and withdrawals. It injects faults into one node at a time: SIGKILL, SIGSTOP, a restart, a
leadership transfer, a network partition, a full disk and false attestations. Without root
privileges, faults that need them are skipped and the reason is reported. It does not
run Litecoin or rollups.

One member also sends hostile Raft and signing messages, unless the run is shorter than 64
seconds. Runs of at least ten minutes add clock steps, slow disks, slow and lossy links, and
resharing of the keys during other faults. They do not change the machine's own clock.
--fault selects the kinds of faults. The leader is always killed between them, to show that
elections and restarts still work.

Once the network is ready, the command announces the time by which it will have a verdict. Faults
continue after --duration only until every kind has occurred, and --untimed allows more time for
that. An interrupted run has no verdict.

After the run, the command checks the chains and the state of every node:

  * No acknowledged request was lost.
  * No payout was made twice or without being owed.
  * All nodes have the same history of heads.
  * Custody covers what the ledger owes.
  * The history of requests is linearizable.

It exits with code 1 if a check fails. With --json, the last line is the report described in
docs/protocol/consensus.md, section 13. The same seed produces the same plan of faults, but their
exact timing depends on the machine.`,
		Example: "  coffer chaos --seed 7 --duration 5m --json\n  coffer chaos --duration 60s --untimed\n  coffer chaos --fault oversized-entry --duration 20s",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			out := cmd.OutOrStdout()
			c.Say = io.Writer(out)
			if asJSON {
				c.Say = cmd.ErrOrStderr()
			}
			if c.Self, err = os.Executable(); err != nil {
				return err
			}
			c.Progress = host.NewProgress(cmd.ErrOrStderr())
			c.Log = slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), &slog.HandlerOptions{Level: slog.LevelError}))
			r, err := c.Run(cmd.Context())
			if err != nil {
				return err
			}
			if asJSON {
				err = json.NewEncoder(out).Encode(r)
			} else {
				err = printChaos(out, r)
			}
			if err == nil && !r.OK {
				err = cli.AlreadyShown(errors.New("chaos: at least one check failed; see the report"))
			}
			return err
		},
	}
	f := cmd.Flags()
	f.Uint64Var(&c.Seed, "seed", 1, "random seed for the plan of faults")
	f.DurationVar(&c.Duration, "duration", 2*time.Minute, "how long to apply load and faults")
	f.StringSliceVar(&c.Faults, "fault", nil, "inject only these kinds of faults: "+strings.Join(chaos.Kinds(), ", "))
	f.IntVar(&c.RaftMillis, "raft-millis", 300, "Raft heartbeat and election timeout of the nodes, in milliseconds")
	f.BoolVar(&c.Untimed, "untimed", false, "report timings without checking them, for a busy machine")
	f.BoolVar(&asJSON, "json", false, "print the report as one JSON document on the last line")
	cmd.AddCommand(newTraitorCmd(), newTroubledNodeCmd())
	return cmd
}

// newTroubledNodeCmd runs an honest node whose clock and disk a chaos run controls.
func newTroubledNodeCmd() *cobra.Command {
	var file string
	cmd := operation.NodeStartCommand(nil)
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		g, err := datadir.LoadGenesis(cmd.Flag("dir").Value.String())
		if err != nil {
			return err
		}
		var chains []string
		for _, c := range g.Chains {
			chains = append(chains, c.CAIP2)
		}
		return mishap.Follow(cmd.Context(), file, chains)
	}
	cmd.Use, cmd.Short, cmd.Hidden = "node", "Run a node with a wrong clock or a slow disk on a test network", true
	cmd.Long, cmd.Example = cmd.Short, "  coffer chaos node --dir ./n1 --trouble ./trouble.json"
	cmd.Flags().StringVar(&file, "trouble", "", "file that sets the clock's offset and the disk's delay")
	return cmd
}

// newTraitorCmd runs a node that lies; it is refused anywhere but on test networks.
func newTraitorCmd() *cobra.Command {
	var of, fault, marker string
	var liar config.Traitor = traitor.New()
	cmd := operation.NodeStartCommand(func(c *config.Config) { c.TraitorOf, c.Traitor = of, liar })
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) (err error) {
		if fault == "" {
			return nil
		}
		liar, err = traitor.NewSaboteur(fault, func() {
			if marker == "" {
				return
			}
			if err := userfile.Write(marker, nil, userfile.Unused); err != nil {
				fmt.Fprintln(cmd.ErrOrStderr(), "coffer:", err)
			}
		})
		return err
	}
	cmd.Flags().StringVar(&fault, "fault", "", "fault to inject instead of false attestations: "+strings.Join(traitor.Misbehaviours(), ", "))
	cmd.Flags().StringVar(&marker, "marker", "", "file to create once --fault has been injected")
	cmd.Use, cmd.Short, cmd.Hidden = "traitor", "Run a Byzantine node on a test network", true
	cmd.Long, cmd.Example = cmd.Short, "  coffer chaos traitor --dir ./n1 --of HASH"
	cmd.Flags().StringVar(&of, "of", "", "genesis hash of the test network")
	_ = cmd.MarkFlagRequired("of") // an error means that there is no such flag
	return cmd
}

func printChaos(w io.Writer, r chaos.Report) error {
	kinds := make([]string, 0, len(r.Faults))
	for k, n := range r.Faults {
		kinds = append(kinds, fmt.Sprintf("%s %d", k, n))
	}
	slices.Sort(kinds)
	var notes string
	for _, sentence := range r.Detail.Unjudged {
		notes += sentence + "\n"
	}
	_, err := fmt.Fprintf(w, `
%sfaults                 %v, skipped %v
acknowledged requests  %d, lost %d
double payouts         %d
diverging heads        %d of %d compared
solvent                %v
leader kill            p50 %.0f ms, max %.0f ms
leadership transfer    p50 %.0f ms, max %.0f ms
payouts signed         %.0f%%, p99 %.1f s
linearizable           %v
leaks                  %d
ok                     %v
`, notes, kinds, r.Detail.Skipped, r.Acknowledged, r.AcknowledgedLost, r.DoublePayments, r.HeadDivergence, r.Detail.Compared, r.Solvent,
		r.LeaderKillMS.P50, r.LeaderKillMS.Max, r.Detail.HandoverMS.P50, r.Detail.HandoverMS.Max, r.SignCompletedPercent, r.SignP99Seconds, r.Linearizable, r.Leaks, r.OK)
	return err
}
