// Package insurance holds the commands of the theft insurance: those of guardians, the checks of
// evidence, and the claims of depositors.
package insurance

import "github.com/spf13/cobra"

// Commands returns the top-level commands of this group.
func Commands() []*cobra.Command {
	return []*cobra.Command{newGuardianCmd(), newEvidenceCmd(), newRedeemCmd()}
}
