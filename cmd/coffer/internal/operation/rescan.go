package operation

import (
	"fmt"
	"strconv"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/node"
	"github.com/spf13/cobra"
)

func newNodeRescanCmd() *cobra.Command {
	var f dirFlags
	cmd := &cobra.Command{
		Use: "rescan CHAIN HEIGHT", Short: "Make your running node scan a chain's blocks again",
		Long: `Scans CHAIN from its newest block down to HEIGHT while the node keeps working. Use it to find
deposits that were missed, or that reached an address long before the address was registered.

Like any deposit, one that the scan finds is credited only when a quorum of members has attested
it. That many operators must therefore run this command.`,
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
