package lending

import (
	"context"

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

// walletReport is what is shown of a wallet.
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
	file, err := s.WalletFile()
	if err != nil {
		return err
	}
	w, err := client.LoadWallet(file)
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
		if r.SOL != "" {
			p.Row("sol", r.SOL)
		}
		if r.ICP != "" {
			p.Row("icp", r.ICP)
		}
		p.Row("account", r.Account)
		pinRows(p, pin)
	})
}
