package main

import "github.com/spf13/cobra"

// insuranceCommands returns the commands of the group.
func insuranceCommands() []*cobra.Command {
	return []*cobra.Command{newGuardianCmd(), newEvidenceCmd(), newRedeemCmd()}
}
