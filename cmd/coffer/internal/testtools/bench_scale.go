package testtools

import (
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/testnet/bench"
	"github.com/coffer-network/coffer/testnet/host"
	"github.com/spf13/cobra"
)

var scaleParts = []string{"accounts", "withdrawals", "committees", "solana", "icp"}

// quickScale holds the values that --quick gives to the flags that are not set.
var quickScale = map[string]string{"accounts": "200", "probe": "3s", "withdrawals": "20", "solana": "20", "icp": "20", "committees": "3/4"}

func newBenchScaleCmd() *cobra.Command {
	var b bench.ScaleBench
	var parts, committees []string
	var quick, asJSON bool
	cmd := &cobra.Command{
		Use: "scale", Short: "Benchmark a cluster with many accounts, withdrawals and members",
		Long: `Measures real nodes on a testnet, at the usual size and at a larger one. There are five parts:

  accounts     memory, API latency, restart time, and a new member's time to its first signature,
               with generated accounts that have deposits and addresses on four chains
  withdrawals  payouts per second, failed signing sessions, and the members' processor time
               relative to that of the signatures alone. Of the withdrawals, 45% are on the
               Internet Computer, 40% on Bitcoin (boosted), 10% on Ethereum and 5% on Solana.
  committees   request latency, and the time for a payout and a key refresh, over delayed links
  solana, icp  withdrawals on that chain alone, and the time from a deposit to its credit.
               These two run only if --parts names them.

Keys are generated once for each committee, and every measurement runs on a copy of that network.
Each result is printed as soon as it exists. The command fails if a measurement does not finish,
if a destination does not receive exactly its payout, or if a member reports a halt, a shortfall or
a fork. A missed speed goal is reported, but is not a failure. It needs Linux and Node.js.`,
		Example: "  coffer bench scale --json\n  coffer bench scale --quick\n  coffer bench scale --parts accounts --accounts 50000 --dir ./scale",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			for name, value := range quickScale {
				if quick && !cmd.Flags().Changed(name) {
					err = errors.Join(err, cmd.Flags().Set(name, value))
				}
			}
			if err != nil {
				return err
			}
			if err := selectScale(&b, parts, committees); err != nil {
				return err
			}
			return runScale(cmd, b, asJSON)
		},
	}
	f := cmd.Flags()
	f.StringSliceVar(&parts, "parts", scaleParts[:3], "parts to run")
	f.IntSliceVar(&b.Accounts, "accounts", []int{10_000, 100_000}, "numbers of funded accounts")
	f.IntVar(&b.Transfers, "transfers", 10, "archived transfers per generated account")
	f.DurationVar(&b.Probe, "probe", 61*time.Second, "how long to measure the API's latency") // A minute includes a state root.
	f.IntSliceVar(&b.Withdrawals, "withdrawals", []int{100, 1000}, "numbers of simultaneous withdrawals")
	f.IntSliceVar(&b.Solana, "solana", []int{200}, "numbers of simultaneous withdrawals of SOL")
	f.IntSliceVar(&b.ICP, "icp", []int{200}, "numbers of simultaneous withdrawals of ICP")
	f.StringSliceVar(&committees, "committees", []string{"3/4", "7/10"}, "committees, as threshold/members")
	f.DurationVar(&b.Delay, "delay", 150*time.Millisecond, "delay between members, in each direction")
	f.BoolVar(&quick, "quick", false, "use one small size for each part, as a check that it works")
	f.StringVar(&b.Dir, "dir", "", "directory that keeps keys and accounts for later runs (default: temporary)")
	f.BoolVar(&asJSON, "json", false, "print one JSON document on the last line")
	return cmd
}

// selectScale leaves in b the sizes of the selected parts.
func selectScale(b *bench.ScaleBench, parts, committees []string) error {
	if len(parts) == 0 || slices.ContainsFunc(parts, func(p string) bool { return !slices.Contains(scaleParts, p) }) {
		return cli.Usagef("--parts must name one or more of %s", strings.Join(scaleParts, ", "))
	}
	for part, sizes := range map[string]*[]int{"accounts": &b.Accounts, "withdrawals": &b.Withdrawals, "solana": &b.Solana, "icp": &b.ICP} {
		if !slices.Contains(parts, part) {
			*sizes = nil
		}
	}
	if !slices.Contains(parts, "committees") {
		committees = nil
	}
	for _, text := range committees {
		threshold, members, _ := strings.Cut(text, "/")
		m, badM := strconv.Atoi(threshold)
		n, badN := strconv.Atoi(members)
		if badM != nil || badN != nil {
			return cli.Usagef("--committees %q must have the form threshold/members, such as 3/4", text)
		}
		b.Committees = append(b.Committees, bench.Committee{M: m, N: n})
	}
	if err := b.Check(); err != nil {
		return cli.Usagef("%v", err)
	}
	return nil
}

func runScale(cmd *cobra.Command, b bench.ScaleBench, asJSON bool) (err error) {
	if b.Self, err = os.Executable(); err != nil {
		return err
	}
	b.Out, b.Progress = cmd.OutOrStdout(), host.NewProgress(cmd.ErrOrStderr())
	b.Log = slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	f, err := b.Run(cmd.Context())
	if err != nil {
		return err
	}
	if asJSON {
		if err := json.NewEncoder(cmd.OutOrStdout()).Encode(f); err != nil {
			return err
		}
	}
	if !f.OK {
		return cli.AlreadyShown(errors.New(strings.Join(f.Failures, "; ")))
	}
	return nil
}
