package operation

import (
	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/node"
	"github.com/spf13/cobra"
)

func newNodeRefetchCmd() *cobra.Command {
	var f nodeFlags
	var force bool
	cmd := &cobra.Command{
		Use: "refetch", Short: "Replace a node's lost or damaged log with a copy from the other members",
		Long: `Prepares a stopped node whose DIR/raft is lost or damaged to fetch the log from the other members
at its next start. The keystore must be intact, because it holds the node's persisted approvals.
No vote is needed.

What remains of the old log is moved to DIR/raft.lost-N. Delete it once the node has caught up.

An intact log is left unchanged unless you pass --force. The node does not vote until it has
caught up, so use --force only while the other members can elect a leader without it.`,
		Example: "  coffer node refetch --dir ./n1",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			pass, err := f.passphrase.read(false)
			if err != nil {
				return err
			}
			defer clear(pass)
			refetch := node.Refetch
			if force {
				refetch = node.ForceRefetch
			}
			aside, err := refetch(f.dir, pass)
			if err != nil {
				return keyError(err)
			}
			text := "Start the node. It will fetch the log from the other members."
			if aside != "" {
				text = "The old log was moved to " + aside + ". Delete it once the node has caught up.\n" + text
			}
			return f.print(cmd, map[string]any{"aside": aside}, text)
		},
	}
	f.bind(cmd)
	cmd.Flags().BoolVar(&force, "force", false, "replace the log even if it appears to be intact")
	return cmd
}
