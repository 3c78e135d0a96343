package operation

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/node"
	"github.com/coffer-network/coffer/node/config"
	"github.com/spf13/cobra"
)

// catchHangups delivers SIGHUP on a channel instead of letting it end the process. One signal is kept
// until it is received.
func catchHangups() (<-chan os.Signal, func()) {
	c := make(chan os.Signal, 1)
	signal.Notify(c, syscall.SIGHUP)
	return c, func() { signal.Stop(c) }
}

func newNodeReloadCmd() *cobra.Command {
	var f dirFlags
	cmd := &cobra.Command{
		Use: "reload", Short: "Reload node.toml in your running node",
		Long: `Applies changes to chain endpoints, price sources, signing limits, screening, webhooks, disk
thresholds, backup_to and the log level without a restart.

The node applies the whole file or none of it. It rejects a file that fails
"coffer node start --check". It also rejects a file that changes a setting that needs a restart,
and names that setting. In both cases the node keeps its current settings.`,
		Example: "  coffer node reload --dir ./n1",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			r, err := node.Reload(cmd.Context(), f.dir)
			if err != nil {
				return err
			}
			out := cmd.OutOrStdout()
			if f.json {
				return json.NewEncoder(out).Encode(struct {
					OK bool `json:"ok"`
					config.Reloaded
				}{true, r})
			}
			fmt.Fprintln(out, "reloaded", cmp.Or(strings.Join(r.Changed, ", "), "nothing changed"))
			for _, e := range r.Endpoints {
				fmt.Fprintf(out, "endpoint %s %s: %s\n", e.Chain, e.URL, e)
			}
			for _, n := range r.Notes {
				fmt.Fprintln(out, "warning  "+n)
			}
			return nil
		},
	}
	f.bind(cmd)
	return cmd
}

func newNodeRescanCmd() *cobra.Command {
	var f dirFlags
	cmd := &cobra.Command{
		Use: "rescan CHAIN HEIGHT", Short: "Make your running node scan a chain's blocks again",
		Long: `Scans CHAIN from its newest block down to HEIGHT while the node keeps working. Use it to find
deposits that were missed, or that reached an address long before the address was registered.

Like any deposit, one that the scan finds is credited only when a quorum of members has attested
it. That many operators must therefore run this command.

If none of your endpoints serves an old block for 30 seconds, the scan ends there. The node's log
and 'coffer status' then name the blocks that were not read.`,
		Example: "  coffer node rescan btc 250000 --dir ./n1",
		Args:    cli.Args(cobra.ExactArgs(2)),
		RunE: func(cmd *cobra.Command, a []string) error {
			height, err := strconv.ParseUint(a[1], 10, 64)
			if err != nil {
				return cli.Usagef("HEIGHT %q is not a block number", a[1])
			}
			if err := node.Rescan(cmd.Context(), f.dir, a[0], height); err != nil {
				return err
			}
			return f.print(cmd, map[string]any{}, fmt.Sprintf("The node is scanning %s down to block %d. It logs a message when it has finished.", a[0], height))
		},
	}
	f.bind(cmd)
	return cmd
}

func newNodeMayRestartCmd() *cobra.Command {
	var f dirFlags
	cmd := &cobra.Command{
		Use: "may-restart", Short: "Check whether your node can stop without delaying payouts",
		Long: `Exits with code 0 if the other members can continue without this node. Otherwise it prints the
reason and exits with code 1.

The permission is valid for two minutes, and no other node is given permission during that time.
Scripts on all machines can therefore run this command before a restart, even simultaneously.`,
		Example: "  coffer node may-restart --dir ./n1 && systemctl restart coffer",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, err := node.MayRestart(cmd.Context(), f.dir)
			if err != nil {
				return fmt.Errorf("do not restart the node now: %w", err)
			}
			until := l.Until.UTC()
			return f.print(cmd, map[string]any{"until": until}, "You can restart the node until "+until.Format(time.RFC3339)+".")
		},
	}
	f.bind(cmd)
	return cmd
}
