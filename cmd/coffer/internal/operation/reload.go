package operation

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/node"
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
					node.Reloaded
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
