package main

import (
	"encoding/json"
	"fmt"

	"github.com/coffer-network/coffer/node"
	"github.com/spf13/cobra"
)

func newNodeRefetchCmd() *cobra.Command {
	var f nodeFlags
	var force bool
	cmd := &cobra.Command{
		Use: "refetch", Short: "Bring back a node whose log is lost or damaged",
		Long: `Has a node whose DIR/raft is lost or damaged fetch its log from the other members at
its next start. Its keystore must be whole: there stands what the node promised, so no vote
is needed. The node must not run. What is left of the old log is put beside it; delete it
once the node has caught up. A log that is whole is left alone unless you pass --force.
The node does not vote until it has caught up, so use --force only while the other members
can elect a leader without it.`,
		Example: "  coffer node refetch --dir ./n1",
		Args:    args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			pass, err := f.read(false)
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
			if f.json {
				return json.NewEncoder(cmd.OutOrStdout()).Encode(map[string]any{"ok": true, "aside": aside})
			}
			if aside != "" {
				fmt.Fprintln(cmd.OutOrStdout(), "the old log is now", aside)
			}
			fmt.Fprintln(cmd.OutOrStdout(), "start the node: it fetches its log from the other members")
			return nil
		},
	}
	f.bind(cmd)
	cmd.Flags().BoolVar(&force, "force", false, "replace the log even if it appears to be whole")
	return cmd
}
