// Package liquidation holds the commands that liquidate loans, by hand or with a bot, and that cover
// a pool's deficit.
package liquidation

import (
	"context"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

// Commands returns the top-level commands of this group.
func Commands() []*cobra.Command {
	return []*cobra.Command{newLiquidateCmd(), newLiquidatorCmd(), newCoverDeficitCmd()}
}

const liquidateHelp = `Repays debt of a borrower whose health factor is below 1. In return, you receive collateral of the
same value plus the liquidation bonus. BORROWER is the borrower's account ID.

The repayment comes from your account's supply and no coins move on a chain, so supply the debt
asset first. With --to, the same request also withdraws the collateral that you receive. If that
withdrawal is not possible, the whole request is rejected.

A final deposit that the supply cap or the cover limit has suspended can pay too.

An escrow loan can also be liquidated once it is due. It needs max and --to with a Bitcoin address.
You pay at once, and receive the bitcoin after the guardians have signed. If they have not signed
within an hour, your payment is refunded.

The request is shown before it is signed. On a terminal, you are asked to confirm it unless you
pass --yes or --json.`

func newLiquidateCmd() *cobra.Command {
	o := &session.Payout{Action: address.ActionLiquidate}
	cmd := session.ClientCommand(&cobra.Command{
		Use: "liquidate AMOUNT|max DEBT-ASSET COLLATERAL-ASSET BORROWER", Short: "Repay an unhealthy loan in exchange for its collateral", Long: liquidateHelp,
		Example: "  coffer liquidate max usdt.eth btc 5f1c…e2 --yes --json\n  coffer liquidate 2500 usdt.eth btc 5f1c…e2 --to bcrt1q… --max-fee 0.0002",
		Args:    cli.Args(cobra.ExactArgs(4)),
	}, true, func(ctx context.Context, s *session.Session, a []string) error { return liquidate(ctx, o, s, a) })
	o.Flags(cmd)
	return cmd
}

func liquidate(ctx context.Context, o *session.Payout, s *session.Session, a []string) error {
	c, signer, account, err := o.Signer(ctx, s)
	if err != nil {
		return err
	}
	debt, err := c.AssetNamed(ctx, a[1])
	if err != nil {
		return err
	}
	coll, err := c.AssetNamed(ctx, a[2])
	if err != nil {
		return err
	}
	l := client.Liquidation{Borrower: a[3], Debt: debt.ID, Collateral: coll.ID, Amount: a[0]}
	if l.Borrower, err = client.AccountID(l.Borrower); err != nil {
		return cli.UsageError(err)
	}
	if l.Amount, err = cli.UnitsOrMax(l.Amount, debt); err != nil {
		return err
	}
	if borrower, err := c.Account(ctx, l.Borrower); err == nil && borrower.Escrow != nil { // The request reports any other error.
		return liquidateEscrow(ctx, o, s, c, signer, account, borrower.Escrow, l)
	}
	switch {
	case o.To != "":
		if l.AutoWithdrawTo, err = cli.PayTo("--to", o.To, coll, ""); err != nil {
			return err
		}
		if o.MaxFee != "" {
			if l.MaxFee, err = cli.UnitsOf("--max-fee", o.MaxFee, coll); err != nil {
				return err
			}
		}
	case o.MaxFee != "" || o.Paid:
		return cli.Usagef("--max-fee and --until-paid apply only to a withdrawal, so they require --to")
	}
	action, err := c.PrepareLiquidation(ctx, signer.ID(), account, l)
	if err != nil {
		return err
	}
	return o.Ask(ctx, s, c, signer, action, coll, debt)
}

func newCoverDeficitCmd() *cobra.Command {
	o := &session.Payout{Action: address.ActionCoverDeficit}
	cmd := session.ClientCommand(&cobra.Command{
		Use: "cover-deficit AMOUNT ASSET", Short: "Cover a pool's deficit from an insurance account",
		Long: `Gives up part of the account's supply in a pool to reduce that pool's deficit. No more than the
deficit is taken. Only the insurance accounts listed in the cluster's parameters can do this.`,
		Example: "  coffer cover-deficit 1200 usdt.eth\n  coffer cover-deficit 0.05 btc --with eth --yes --json",
		Args:    cli.Args(cobra.ExactArgs(2)),
	}, true, func(ctx context.Context, s *session.Session, a []string) error { return cover(ctx, o, s, a[0], a[1]) })
	o.SigningFlags(cmd)
	cmd.Flags().BoolVar(&o.Yes, "yes", false, session.YesUsage)
	return cmd
}

func cover(ctx context.Context, o *session.Payout, s *session.Session, amount, assetName string) error {
	c, signer, account, err := o.Signer(ctx, s)
	if err != nil {
		return err
	}
	asset, err := c.AssetNamed(ctx, assetName)
	if err != nil {
		return err
	}
	if amount, err = cli.Units(amount, asset); err != nil {
		return err
	}
	action, err := c.PrepareCover(ctx, signer.ID(), account, asset.ID, amount)
	if err != nil {
		return err
	}
	return o.Ask(ctx, s, c, signer, action, asset, asset)
}
