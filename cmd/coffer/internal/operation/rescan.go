package operation

import (
	"encoding/json"
	"fmt"
	"strconv"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/node"
	"github.com/spf13/cobra"
)

func newNodeRescanCmd() *cobra.Command {
	var dir string
	var asJSON bool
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
			if err := node.Rescan(cmd.Context(), dir, a[0], height); err != nil {
				return err
			}
			if asJSON {
				return json.NewEncoder(cmd.OutOrStdout()).Encode(struct {
					OK bool `json:"ok"`
				}{true})
			}
			fmt.Fprintf(cmd.OutOrStdout(), "The node is scanning %s down to block %d. It logs a message when it has finished.\n", a[0], height)
			return nil
		},
	}
	cmd.Flags().StringVar(&dir, "dir", "", "data directory of the node")
	_ = cmd.MarkFlagRequired("dir")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print one JSON document")
	return cmd
}
