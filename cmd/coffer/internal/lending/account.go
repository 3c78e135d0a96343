package lending

import (
	"context"
	"errors"
	"fmt"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

func newAccountCmd() *cobra.Command {
	var w session.Who
	cmd := session.ClientCommand(&cobra.Command{
		Use: "account", Short: "Show your account's controllers, balances and all deposit addresses",
		Example: "  coffer account open\n  coffer account\n  coffer account --with eth --json",
		Args:    cli.Args(cobra.NoArgs),
	}, true, w.NamingLoans("account", func(ctx context.Context, s *session.Session, _ []string) error {
		c, id, err := w.Look(ctx, s)
		if err != nil {
			return err
		}
		a, err := c.Account(ctx, id)
		if client.IsCode(err, "UNKNOWN_ACCOUNT") {
			return fmt.Errorf("%w (run coffer account open%s)", err, s.ChosenFlags("signer", "pin"))
		}
		if err != nil {
			return err
		}
		return showAccount(ctx, s, c, a, true)
	}))
	w.Flags(cmd)
	cmd.AddCommand(newAccountOpenCmd(), newAccountLinkCmd(), newAccountUnlinkCmd())
	return cmd
}

func newAccountOpenCmd() *cobra.Command {
	var w session.Who
	cmd := session.ClientCommand(&cobra.Command{
		Use: "open", Short: "Open an account for your wallet",
		Long: `Opens an account that the selected key controls. From then on, the cluster watches the account's
deposit addresses.`,
		Example: "  coffer account open\n  coffer account open --with eth\n  coffer account open --signer bc1q…",
		Args:    cli.Args(cobra.NoArgs),
	}, true, func(ctx context.Context, s *session.Session, _ []string) error {
		wallet, c, err := s.Wallet()
		if err != nil {
			return err
		}
		signer, err := wallet.Signer(w.With)
		if err != nil {
			return cli.UsageError(err)
		}
		ids, err := c.AccountsOf(ctx, signer.ID())
		if err == nil && len(ids) == 0 {
			s.HintOthers(ctx, c, wallet, signer)
		}
		if err == nil && len(ids) > 0 && ids[0] != wallet.Pin().AccountOf(signer.ID()) {
			fmt.Fprintf(s.Cmd.ErrOrStderr(), "coffer: this wallet is already linked to account %s\n", ids[0])
		}
		a, err := s.OpenAccount(ctx, c, signer)
		if err != nil {
			return cli.Pending(err)
		}
		ctx, cancel := s.StartTimeout()
		defer cancel()
		return showAccount(ctx, s, c, a, false)
	})
	cmd.Flags().StringVar(&w.With, "with", "btc", session.WithUsage)
	session.SignerFlags(cmd, true)
	cmd.Flags().Bool("yes", false, "has no effect, because this command never asks for confirmation")
	return cmd
}

// showAccount shows the addresses only if each is the one derived here. The text lists them only on request.
func showAccount(ctx context.Context, s *session.Session, c *client.Client, a *client.Account, withAddresses bool) error {
	if err := c.CheckAddresses(ctx, a); err != nil {
		if err := s.WarnOfNewKeys(err); err != nil {
			return err
		}
		a.Addresses = nil
	}
	warn, err := s.UnsignedLoanWarning(ctx, c, a)
	if err != nil {
		return err
	}
	view.HideEscrowAddresses(a)
	defer func() {
		switch warn(); {
		case len(a.Addresses) == 0:
		case a.Escrow != nil:
			s.Warn("These addresses only repay the escrow loan. Before you send coins, run coffer repay.")
		case a.Loan != nil:
			s.Warn("Before you send coins, get the address, network and token from coffer top-up or coffer repay.")
		default:
			s.WarnOfMessageLengths()
			s.Warn("Before you send coins, get the address, network and token from coffer supply ASSET%s", s.ChosenFlags("account", "with", "signer", "file", "pin", "dir", "api"))
		}
	}()
	return s.Show(a, func(p *cli.Printer) {
		p.Row("account", a.ID)
		for _, w := range a.Controllers {
			p.Row("controller", w)
		}
		p.Row("next nonce", a.NextNonce)
		if l := a.PayoutList; l != nil {
			rule := "not required"
			switch {
			case l.Ends != nil:
				rule = "required until " + l.Ends.Format("2006-01-02T15:04:05Z")
			case l.Required:
				rule = "required"
			}
			p.Row("payout list", rule)
			for _, x := range l.Addresses {
				to := x.To
				if x.Pending {
					to += " from " + x.From.Format("2006-01-02T15:04:05Z")
				}
				p.Row("  listed address", to)
			}
		}
		view.LoanRows(p, a, view.SummaryOrNone(ctx, c, a))
		pools := view.PoolsOrNone(ctx, c)
		view.PositionRows(p, a, pools, s.Reader(a))
		view.LimitRows(p, a, pools, s.Reader(a))
		if withAddresses && len(a.Addresses) > 0 {
			addressRows(ctx, p, c, a, pools)
		}
	})
}

// addressRows lists the supply address of each asset that the account takes, and the repay address of each debt.
func addressRows(ctx context.Context, p *cli.Printer, c *client.Client, a *client.Account, pools []client.Pool) {
	p.Gap()
	for _, pool := range pools {
		for _, purpose := range []string{client.Supply, client.Repay} {
			supplies := a.Escrow == nil && (a.Loan == nil || pool.ID == a.Loan.CollateralPool)
			if purpose == client.Supply && !supplies || purpose == client.Repay && cli.IsZero(session.PositionIn(a, pool.ID).Owed) {
				continue
			}
			label := purpose + " address on " + cli.Name(pool.Chain) + " for " + cli.Name(pool.Symbol)
			asset, err := c.AssetNamed(ctx, pool.ID)
			if err != nil {
				p.Row(label, "not available now")
				continue
			}
			switch d, err := session.DepositAddress(ctx, c, a, asset, purpose); {
			case errors.Is(err, client.ErrNoAddress):
				p.Row(label, "not available yet")
			case err != nil: // Each further address would fail too, and may take as long.
				p.Row("No further address can be verified now. coffer supply says why.")
				return
			default:
				d.Print(p, label, p)
			}
		}
	}
}
