package main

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

	"github.com/coffer-network/coffer/node"
	"github.com/coffer-network/coffer/testnet"
	"github.com/coffer-network/coffer/testnet/chaos"
	"github.com/coffer-network/coffer/testnet/traitor"
	"github.com/spf13/cobra"
)

func newChaosCmd() *cobra.Command {
	var c chaos.Trial
	var asJSON bool
	cmd := &cobra.Command{
		Use: "chaos", Short: "Try a local cluster with crashes, partitions, a full disk and a traitor",
		Long: `Runs four nodes on real chain nodes under signed requests, borrows and
withdrawals among them, and does to one node at a time what may befall it:
SIGKILL, SIGSTOP, restart, a leader's handing over, a cut network, a full disk, a member that lies. What
needs root is skipped without it, with the reason.

One member also sends hostile raft and signing messages. A run of less than
64 seconds skips these. --fault selects kinds of faults; the leader is killed
between them in any case, which shows that elections and restarts still work.

The verdict rests on the chains themselves and on what all nodes say at rest:
no acknowledged request lost, no payment twice or unowed, one chain of heads,
custody not below what is owed, a linearizable history. Exit code 1 on a breach;
with --json the last line is the report (spec: consensus §13). The same seed
plans the same faults; when they hit what is the machine's.`,
		Example: "  coffer chaos --seed 7 --duration 5m --json\n  coffer chaos --duration 60s --untimed\n  coffer chaos --fault oversized-entry --duration 20s",
		Args:    args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			out := cmd.OutOrStdout()
			c.Say = io.Writer(out)
			if asJSON {
				c.Say = cmd.ErrOrStderr()
			}
			if c.Self, err = os.Executable(); err != nil {
				return err
			}
			c.Progress = testnet.NewProgress(cmd.ErrOrStderr())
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
				err = &shownError{errors.New("chaos: a goal is missed, see the report")}
			}
			return err
		},
	}
	f := cmd.Flags()
	f.Uint64Var(&c.Seed, "seed", 1, "what the faults are planned from")
	f.DurationVar(&c.Duration, "duration", 2*time.Minute, "of load and faults")
	f.StringSliceVar(&c.Faults, "fault", nil, "try only these kinds: "+strings.Join(chaos.Kinds(), ", "))
	f.IntVar(&c.RaftMillis, "raft-millis", 300, "heartbeat and election timeout of the nodes")
	f.BoolVar(&c.Untimed, "untimed", false, "report times without judging them: the machine has other work")
	f.BoolVar(&asJSON, "json", false, "print the report as one JSON document on the last line")
	cmd.AddCommand(newTraitorCmd())
	return cmd
}

// newTraitorCmd runs a node that lies; it is refused anywhere but on test networks.
func newTraitorCmd() *cobra.Command {
	var of, fault, marker string
	var liar node.Traitor = traitor.New()
	cmd := newNodeStartCmd(func(c *node.Config) { c.TraitorOf, c.Traitor = of, liar })
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) (err error) {
		if fault == "" {
			return nil
		}
		liar, err = traitor.NewSaboteur(fault, func() {
			if marker == "" {
				return
			}
			if err := os.WriteFile(marker, nil, 0o600); err != nil {
				fmt.Fprintln(cmd.ErrOrStderr(), "coffer:", err)
			}
		})
		return err
	}
	cmd.Flags().StringVar(&fault, "fault", "", "do this instead of lying about facts: "+strings.Join(traitor.Misbehaviours(), ", "))
	cmd.Flags().StringVar(&marker, "marker", "", "file to create once --fault was carried out")
	cmd.Use, cmd.Short, cmd.Hidden = "traitor", "Run a node that lies, on a test network", true
	cmd.Long, cmd.Example = cmd.Short, "  coffer chaos traitor --dir ./n1 --of HASH"
	cmd.Flags().StringVar(&of, "of", "", "genesis hash of the test network to betray")
	_ = cmd.MarkFlagRequired("of") // an error says that there is no such flag
	return cmd
}

func printChaos(w io.Writer, r chaos.Report) error {
	kinds := make([]string, 0, len(r.Faults))
	for k, n := range r.Faults {
		kinds = append(kinds, fmt.Sprintf("%s %d", k, n))
	}
	slices.Sort(kinds)
	_, err := fmt.Fprintf(w, `
faults                 %v, skipped %v
acknowledged           %d, lost %d
double payments        %d
diverging heads        %d of %d compared
solvent                %v
leader kill            p50 %.0f ms, max %.0f ms
leader hands over      p50 %.0f ms, max %.0f ms
payouts signed         %.0f %%, p99 %.1f s
linearizable           %v
leaks                  %d
ok                     %v
`, kinds, r.Detail.Skipped, r.Acknowledged, r.AcknowledgedLost, r.DoublePayments, r.HeadDivergence, r.Detail.Compared, r.Solvent,
		r.LeaderKillMS.P50, r.LeaderKillMS.Max, r.Detail.HandoverMS.P50, r.Detail.HandoverMS.Max, r.SignCompletedPercent, r.SignP99Seconds, r.Linearizable, r.Leaks, r.OK)
	return err
}
