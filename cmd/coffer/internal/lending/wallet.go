package lending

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

func newWalletCmd() *cobra.Command {
	return cli.Group(&cobra.Command{
		Use: "wallet", Short: "Create, show or repin a wallet file for test networks",
		Example: "  coffer wallet new --api http://127.0.0.1:7001\n  coffer wallet show",
	},
		session.ClientCommand(&cobra.Command{
			Use: "new", Short: "Create a wallet and pin it to a cluster",
			Long: `Generates keys for a test network and saves them in a wallet file. An existing file is never
overwritten. The keys are not encrypted, so do not use them for coins of real value.

The wallet pins the identity of the node's cluster: its name, genesis hash and master public keys.
Compare the printed values with those that the cluster's operators publish. Later commands reject
any node that reports different ones.`,
			Example: "  coffer wallet new --api http://127.0.0.1:7001\n  coffer wallet new --dir /tmp/coffer --file ./wallet.json --json",
			Args:    cli.Args(cobra.NoArgs),
		}, true, session.WithClient(walletNew)),
		session.ClientCommand(&cobra.Command{
			Use: "show", Short: "Show the wallet's addresses and pinned cluster, but no private keys",
			Example: "  coffer wallet show\n  coffer wallet show --file ./wallet.json --json",
			Args:    cli.Args(cobra.NoArgs),
		}, true, walletShow),
		newRepinCmd(),
	)
}

// walletReport holds the details of a wallet that commands print.
type walletReport struct {
	File    string      `json:"file"`
	BTC     string      `json:"btc"`
	P2TR    string      `json:"p2tr"`
	ETH     string      `json:"eth"`
	SOL     string      `json:"sol,omitempty"` // where the cluster has the chain
	ICP     string      `json:"icp,omitempty"`
	Account string      `json:"account"` // that the Bitcoin wallet opens
	Pin     *client.Pin `json:"pin"`
}

func walletNew(ctx context.Context, s *session.Session, c *client.Client, _ []string) error {
	file, err := s.WalletFile()
	if err != nil {
		return err
	}
	cl, err := c.Cluster(ctx)
	if err != nil {
		return err
	}
	pin, err := client.NewPin(cl)
	if err != nil {
		return err
	}
	// Rotated keys are never trusted on first use, so that the first keys still identify the cluster.
	if c, err = s.Client(pin); err != nil {
		return err
	}
	if err := s.WarnOfNewKeys(c.FollowKeys(ctx)); err != nil {
		return err
	}
	w, err := client.NewWallet(c.Pin())
	if err != nil {
		return err
	}
	if err := w.Save(file); err != nil {
		return err
	}
	return showWallet(s, file, w)
}

func walletShow(_ context.Context, s *session.Session, _ []string) error {
	file, w, err := s.LoadWallet()
	if err != nil {
		return err
	}
	return showWallet(s, file, w)
}

func showWallet(s *session.Session, file string, w *client.Wallet) error {
	pin := w.Pin()
	r := walletReport{
		File: file, BTC: w.SignerBTC().ID().String(), P2TR: w.SignerP2TR().ID().String(), ETH: w.SignerETH().ID().String(),
		Account: pin.AccountOf(w.SignerBTC().ID()), Pin: pin,
	}
	if by := w.SignerSOL(); by != nil {
		r.SOL = by.ID().String()
	}
	if by := w.SignerICP(); by != nil {
		r.ICP = by.ID().String()
	}
	return s.Show(r, func(p *cli.Printer) {
		p.Row("wallet", file)
		p.Row("btc", r.BTC)
		p.Row("p2tr", r.P2TR)
		p.Row("eth", r.ETH)
		p.Optional("sol", r.SOL)
		p.Optional("icp", r.ICP)
		p.Row("account", r.Account)
		pinRows(p, pin)
	})
}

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
		fingerprint := strings.Join(strings.Fields(strings.Join(a, " ")), "") // It may be published in groups.
		c, err := repin(ctx, s, pinFile, fingerprint)
		if beside := s.PinBesideWallet(); beside != "" { // Either of the two pins may belong to another cluster.
			switch second, failure := repin(ctx, s, beside, fingerprint); {
			case isOtherCluster(err) && s.File == "":
				c, err = second, failure
			case err == nil && failure != nil && !isOtherCluster(failure):
				s.Warn("%s was not updated: %v", beside, failure)
			}
		}
		if err != nil {
			return err
		}
		return s.Show(c.Pin(), func(p *cli.Printer) { pinRows(p, c.Pin()) })
	})
	cmd.Flags().StringVar(&pinFile, "pin", "", "update this pin file of coffer web or --signer instead of the wallet")
	cmd.MarkFlagsMutuallyExclusive("pin", "file")
	return cmd
}

func repin(ctx context.Context, s *session.Session, pinFile, fingerprint string) (*client.Client, error) {
	c, err := clientToRepin(s, pinFile)
	if err != nil {
		return nil, err
	}
	return c, c.Repin(ctx, fingerprint)
}

func isOtherCluster(err error) bool {
	_, other := errors.AsType[*client.PinError](err)
	return other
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
