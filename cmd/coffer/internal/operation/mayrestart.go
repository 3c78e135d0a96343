package operation

import (
	"fmt"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/node"
	"github.com/spf13/cobra"
)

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
