package operation

import (
	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/node"
	"github.com/spf13/cobra"
)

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
