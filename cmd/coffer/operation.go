package main

import "github.com/spf13/cobra"

// operationCommands returns the commands of the group.
func operationCommands() []*cobra.Command {
	return []*cobra.Command{
		newNodeCmd(), newVotesCmd(), newVoteCmd(), newPauseCmd(), newResumeCmd(), newWeighCmd(), newDrilledCmd(),
		newKeyCmd(), newBondCmd(),
	}
}
