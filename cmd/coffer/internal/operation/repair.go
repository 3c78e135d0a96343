package operation

import (
	"encoding/json"
	"fmt"
	"io"
	"strconv"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/node"
	"github.com/spf13/cobra"
)

func newNodeRepairCmd() *cobra.Command {
	var f nodeFlags
	cmd := &cobra.Command{
		Use: "repair", Short: "Find and fix what keeps a node from taking part in consensus",
		Long: `Examines the Raft directory and the keystore of a stopped node, and fixes these conditions:

  * The node requires a protocol version that the members never decided on.
  * It stores a Raft term that no election can have reached.
  * Its log is lost or damaged, or a snapshot has a false Raft index.

In the first two cases the node keeps its log, and every affected node needs the repair. In the
third case it fetches the log from the other members. The node always keeps its persisted
approvals, and no vote is needed.

The machine's clock must be correct. If the command is interrupted, run it again.`,
		Example: "  coffer node repair --dir ./n1",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			pass, err := f.passphrase.read(false)
			if err != nil {
				return err
			}
			defer clear(pass)
			r, err := node.Repair(f.dir, pass)
			if err != nil {
				return keyError(err)
			}
			if f.json {
				return json.NewEncoder(cmd.OutOrStdout()).Encode(map[string]any{
					"ok": true, "repaired": r != node.Repairs{}, "refetch": r.Refetch, "aside": r.Aside,
					// Both can exceed what a JSON number holds exactly.
					"unfounded_rules": strconv.FormatUint(r.Rules, 10), "impossible_term": strconv.FormatUint(r.Term, 10),
				})
			}
			printRepairs(cmd.OutOrStdout(), r)
			return nil
		},
	}
	f.bind(cmd)
	return cmd
}

func printRepairs(w io.Writer, r node.Repairs) {
	if r == (node.Repairs{}) {
		fmt.Fprintln(w, "Nothing needs repair.\nIf this node does not catch up while the others work, run: coffer node refetch --force")
		return
	}
	if r.Rules != 0 {
		fmt.Fprintf(w, "The members never decided on protocol version %d. The node no longer requires it.\n", r.Rules)
	}
	if r.Term != 0 {
		fmt.Fprintf(w, "Raft term %d was impossible and has been replaced. Every node that stores it needs this repair.\n", r.Term)
	}
	if r.Refetch != "" {
		fmt.Fprintf(w, "The node will fetch its log from the other members: %s.\n", r.Refetch)
	}
	if r.Aside != "" {
		fmt.Fprintf(w, "The old log was moved to %s. Delete it once the node has caught up.\n", r.Aside)
	}
	fmt.Fprintln(w, "Start the node.")
}
