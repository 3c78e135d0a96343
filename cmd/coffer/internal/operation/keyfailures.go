package operation

import (
	"fmt"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/node"
	"github.com/spf13/cobra"
)

func newKeyFailuresCmd() *cobra.Command {
	var reset bool
	cmd := &cobra.Command{
		Use: "failures", Short: "List or clear the sets of signers whose ECDSA sessions failed in a late round",
		Long: `A malicious signer can learn a little from each ECDSA session that fails in a late round. Your
node counts these failures for each set of signers. It first avoids such a set, and then refuses
to sign with it until the key shares are refreshed. This command lists the sets.

--clear resets the counts immediately, whether or not the node is running. Use it only if you know
that the cause was harmless. See LateSigningFailures in the runbook.`,
		Example: "  coffer key failures --dir ./n1\n  coffer key failures --clear --dir ./n1",
		Args:    cli.Args(cobra.NoArgs),
	}
	s := &session.Session{Cmd: cmd}
	cmd.Flags().StringVar(&s.Dir, "dir", ".", "data directory of the node")
	cmd.Flags().BoolVar(&s.JSON, "json", false, "print one JSON document")
	cmd.Flags().BoolVar(&reset, "clear", false, "reset the counts, so that the node signs with every set again")
	cmd.RunE = func(*cobra.Command, []string) error {
		sets, aside, err := node.SigningFailures(s.Dir, reset)
		if err != nil {
			return err
		}
		return s.Show(map[string]any{"sets": sets, "aside": aside}, func(p *cli.Printer) {
			if len(sets) == 0 {
				p.Row("No late signing failures are recorded.")
			}
			for _, set := range sets {
				p.Row(strings.Join(set.Names, ", "), fmt.Sprintf("%s with the shares of %s, epoch %d try %d", set.Standing, set.Key, set.Epoch, set.Try))
				p.Row("", fmt.Sprintf("sessions rejected: %d, abandoned: %d, interruptions: %d", set.Rejected, set.Abandoned, set.Interruptions))
				p.Row("", fmt.Sprintf("last at %s: %s", set.Last.Format(time.RFC3339), set.Reason))
				if len(set.Suspects) > 0 {
					p.Row("", "suspected: "+strings.Join(set.Suspects, ", "))
				}
			}
			if aside != "" {
				p.Row("Cleared", "the old record is now "+aside)
			}
		})
	}
	return cmd
}
