package operation

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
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
