package main

import (
	"context"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/spf13/cobra"
)

func newPositionCmd() *cobra.Command {
	var w session.Who
	var wait bool
	var deposit string
	cmd := session.ClientCommand(&cobra.Command{
		SuggestFor: []string{"balance", "balances", "health", "portfolio"},
		Use:        "position", Short: "Show your balances, health factor, limits and liquidation prices",
		Long: `Shows the position of your account, with a row for each asset that it holds or owes. Each simple
loan has its own account, so the command also lists the open simple loans of all your wallet's keys
on standard error, with the command that shows each.

Nodes see a transfer only once it is in a block. If the account already has collateral and no
deposit is pending, --wait watches for a new one for ten seconds. To wait for a transfer that may
take longer to appear, pass its transaction ID with --deposit.`,
		Example: "  coffer position\n  coffer position --account 5f0c9a1e7b3d2c445f0c9a1e7b3d2c44 --json",
		Args:    cli.Args(cobra.NoArgs),
	}, true, w.NamingLoans("position", func(ctx context.Context, s *session.Session, _ []string) error {
		c, id, err := w.Look(ctx, s)
		if err != nil {
			return err
		}
		if _, err := c.Cluster(ctx); err != nil {
			return err
		}
		switch {
		case deposit != "":
			err = awaitDeposit(ctx, s, c, id, deposit)
		case wait:
			err = awaitCollateral(ctx, s, c, id, newDepositPolls)
		}
		if err != nil {
			return cli.Pending(err)
		}
		a, err := c.Account(ctx, id)
		if err != nil {
			return err
		}
		err = s.Show(a.Health, func(p *cli.Printer) {
			view.LoanRows(p, a)
			view.PositionRows(p, a.Health, view.PoolsOrNone(ctx, c))
			view.OfferRows(p, a)
		})
		if err != nil {
			return err
		}
		return s.ShowNextStep(ctx, c, a, false)
	}))
	w.Flags(cmd)
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until the account has collateral and no deposit is pending")
	cmd.Flags().StringVar(&deposit, "deposit", "", "like --wait, but first wait for the deposit with this transaction ID")
	return cmd
}
