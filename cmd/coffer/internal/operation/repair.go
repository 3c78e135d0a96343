package operation

import (
	"encoding/json"
	"fmt"
	"io"
	"strconv"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/node"
	"github.com/coffer-network/coffer/node/recovery"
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
					"ok": true, "repaired": r != recovery.Repairs{}, "refetch": r.Refetch, "aside": r.Aside,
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

func printRepairs(w io.Writer, r recovery.Repairs) {
	if r == (recovery.Repairs{}) {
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
			aside, err := recovery.Refetch(f.dir, pass, force)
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

func newNodeStrikeCmd() *cobra.Command {
	var f nodeFlags
	cmd := &cobra.Command{
		Use: "skip-entry HEIGHT:SHA256", Aliases: []string{"strike"}, Short: "Sign an agreement to skip a log entry that crashes every node",
		Long: `This is the last resort when a log entry crashes every node that applies it, so that no node can
start. At startup, a node reports the entry that it failed to finish as HEIGHT:SHA256. Compare it
with the other operators: all nodes must have stopped at the same entry.

The command prints your signature. Collect the signatures of a quorum of members, and add them to
node.toml on every node:

    [[strike]]
    command = "HEIGHT:SHA256"
    signatures = ["MEMBER:SIGNATURE", …]

Then start the nodes. They skip the entry and record its result as BROKEN. Payouts are halted
until the members lift the halt with "coffer vote unhalt".

Keep these lines in node.toml, because a node that replays the log needs them again.`,
		Example: "  coffer node skip-entry --dir ./n1 4711:9f2c…",
		Args:    cli.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, a []string) error {
			pass, err := f.passphrase.read(false)
			if err != nil {
				return err
			}
			defer clear(pass)
			line, err := node.SignStrike(f.dir, pass, a[0])
			if err != nil {
				return keyError(err)
			}
			return f.print(cmd, map[string]any{"command": a[0], "signature": line}, line)
		},
	}
	f.bind(cmd)
	return cmd
}
