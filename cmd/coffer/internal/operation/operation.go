// Package operation holds the commands of operators: the genesis, running, backing up and recovering
// a node, votes and bonds. It imports package insurance for the orders that settle or renew a bond.
package operation

import "github.com/spf13/cobra"

// Commands returns the top-level commands of this group.
func Commands() []*cobra.Command {
	return []*cobra.Command{
		newNodeCmd(), newVotesCmd(), newVoteCmd(), newPauseCmd(), newResumeCmd(), newWeighCmd(), newDrilledCmd(),
		newKeyCmd(), newBondCmd(),
	}
}
