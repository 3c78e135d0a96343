// Package queries holds the commands that read from a node and sign nothing: positions, markets,
// history, proofs, streams of events, notifications and the web app.
package queries

import "github.com/spf13/cobra"

// Commands returns the top-level commands of this group.
func Commands() []*cobra.Command {
	return []*cobra.Command{
		newPositionCmd(), newMarketsCmd(), newTreasuryCmd(), newOutflowCmd(), newInflowCmd(), newRequestCmd(),
		newExplainCmd(), newStatusCmd(), newActivitiesCmd(), newHistoryCmd(), newWatchCmd(), newShowCmd(),
		newProofCmd(), newVerifyProofCmd(), newWebCmd(), newHookCmd(), newNotifyCmd(),
	}
}
