package operation

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/node"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

// errKeyAudit has an audit that found something end with exit code 1.
var errKeyAudit = errors.New("a key share is missing or failed the audit")

func newKeyCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use: "key", Short: "Inspect your node's key shares",
		Example: "  coffer key list --dir ./n1\n  coffer key audit --dir ./n1",
	}
	list := session.ControlCommand(&cobra.Command{
		Use: "list", Short: "List your running node's key shares with their epoch, state and holders",
		Example: "  coffer key list --dir ./n1",
		Args:    cli.Args(cobra.NoArgs),
	}, func(ctx context.Context, s *session.Session, c *client.Control, _ []string) error {
		k, err := c.KeyShares(ctx, false)
		if err != nil {
			return err
		}
		return showKeys(s, k)
	})
	audit := session.ControlCommand(&cobra.Command{
		Use: "audit", Short: "Check your running node's key shares against their public commitments",
		Long: `Decrypts each key share of your running node and checks three things:

  * All public shares lie on one polynomial whose value at 0 is the public key in the ledger.
  * Your secret share matches your public share.
  * The Paillier and ring-Pedersen moduli of all holders are sound.

Compare the transcript hash with the other operators. It is the same for every honest holder.

The audit takes up to a second for each share. It exits with code 1 if a share is missing or fails
a check.`,
		Example: "  coffer key audit --dir ./n1 --json",
		Args:    cli.Args(cobra.NoArgs),
	}, func(ctx context.Context, s *session.Session, c *client.Control, _ []string) error {
		k, err := c.KeyShares(ctx, true)
		if err != nil {
			return err
		}
		if err := showKeys(s, k); err != nil {
			return err
		}
		if !sound(k) {
			return cli.AlreadyShown(errKeyAudit)
		}
		return nil
	})
	return cli.Group(cmd, list, audit, newKeyFailuresCmd())
}

func sound(k *client.KeyShares) bool {
	for _, x := range k.Shares {
		if x.State != "wiped" && x.Audit != client.KeyShareSound {
			return false
		}
	}
	return len(k.Missing) == 0
}

func showKeys(s *session.Session, k *client.KeyShares) error {
	return s.Show(k, func(p *cli.Printer) {
		for _, x := range k.Shares {
			p.Row(x.Key, fmt.Sprintf("epoch %d try %d, %s", x.Epoch, x.Try, x.State))
			if x.PublicKey != "" {
				p.Row("", fmt.Sprintf("%s, threshold %d of %d: %s", x.Curve, x.Needed, len(x.Holders), strings.Join(x.Holders, ", ")))
				p.Row("", "public key "+x.PublicKey)
				p.Row("", "transcript "+x.Transcript)
			}
			if x.Kept != "" {
				p.Row("", "kept: "+x.Kept)
			}
			if x.Audit != "" {
				p.Row("", "audit: "+x.Audit)
			}
		}
		for _, m := range k.Missing {
			p.Row("MISSING", m)
		}
	})
}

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
