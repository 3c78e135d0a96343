package main

import "github.com/spf13/cobra"

// queriesCommands returns the commands of the group.
func queriesCommands() []*cobra.Command {
	return []*cobra.Command{
		newPositionCmd(), newMarketsCmd(), newTreasuryCmd(), newOutflowCmd(), newInflowCmd(), newRequestCmd(),
		newExplainCmd(), newStatusCmd(), newActivitiesCmd(), newHistoryCmd(), newWatchCmd(), newShowCmd(),
		newProofCmd(), newVerifyProofCmd(), newWebCmd(), newHookCmd(), newNotifyCmd(),
	}
}
