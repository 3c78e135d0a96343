package main

import "github.com/spf13/cobra"

// liquidationCommands returns the commands of the group.
func liquidationCommands() []*cobra.Command {
	return []*cobra.Command{newLiquidateCmd(), newLiquidatorCmd(), newCoverDeficitCmd()}
}
