package main

import "github.com/spf13/cobra"

// testtoolsCommands returns the commands of the group.
func testtoolsCommands() []*cobra.Command {
	return []*cobra.Command{newTestnetCmd(), newStressCmd(), newBenchCmd(), newChaosCmd()}
}
