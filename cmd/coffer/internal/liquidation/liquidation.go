// Package liquidation holds the commands that liquidate loans, by hand or with a bot, and that cover
// a pool's deficit.
package liquidation

import "github.com/spf13/cobra"

// Commands returns the top-level commands of this group.
func Commands() []*cobra.Command {
	return []*cobra.Command{newLiquidateCmd(), newLiquidatorCmd(), newCoverDeficitCmd()}
}
