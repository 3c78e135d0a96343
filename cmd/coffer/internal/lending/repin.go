package lending

import (
	"context"
	"fmt"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

func newRepinCmd() *cobra.Command {
	var pinFile string
	cmd := session.ClientCommand(&cobra.Command{
		Use: "repin FINGERPRINT", Short: "Accept the cluster's new keys after a key rotation",
		Long: `Pins the keys with this fingerprint, from which your deposit addresses are then derived. You need
this command only if too few of the cluster's founding members have signed the new keys.

Take the fingerprint from what several operators and guardians publish, never from the node that
you use. A false fingerprint would send your deposits to an attacker. The wallet never returns to
older keys.`,
		Example: "  coffer wallet repin FINGERPRINT\n  coffer wallet repin FINGERPRINT --pin ./pin.json",
		Args:    cli.Args(cobra.MinimumNArgs(1)),
	}, true, func(ctx context.Context, s *session.Session, a []string) error {
		c, err := clientToRepin(s, pinFile)
		if err != nil {
			return err
		}
		if err := c.Repin(ctx, strings.Join(strings.Fields(strings.Join(a, " ")), "")); err != nil { // It may be published in groups.
			return err
		}
		return s.Show(c.Pin(), func(p *cli.Printer) { pinRows(p, c.Pin()) })
	})
	cmd.Flags().StringVar(&pinFile, "pin", "", "update this pin file of coffer web instead of the wallet")
	cmd.MarkFlagsMutuallyExclusive("pin", "file")
	return cmd
}

// clientToRepin returns a client that stores new keys in a pin file, or else in the wallet.
func clientToRepin(s *session.Session, pinFile string) (*client.Client, error) {
	if pinFile == "" {
		_, c, err := s.Wallet()
		return c, err
	}
	pin, err := client.LoadPin(pinFile)
	if err != nil {
		return nil, err
	}
	c, err := s.Client(pin)
	if err != nil {
		return nil, err
	}
	c.OnNewKeys(func(p *client.Pin) error { return p.Update(pinFile) })
	return c, nil
}

func pinRows(p *cli.Printer, pin *client.Pin) {
	p.Row("cluster", pin.Cluster)
	p.Row("genesis", pin.Genesis)
	for _, k := range pin.NewestKeys() {
		p.Row("key "+k.Key, fmt.Sprintf("%s %s", k.Scheme, k.MasterPub))
	}
	if pin.Rotated != nil {
		p.Row("key fingerprint", pin.Fingerprint())
	}
}
