package liquidation

import (
	"context"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
)

// liquidateEscrow is coffer liquidate for an escrow loan.
func liquidateEscrow(ctx context.Context, o *session.Payout, s *session.Session, c *client.Client, signer client.Signer, account string, e *client.Escrow, l client.Liquidation) error {
	switch {
	case l.Amount != typed.Max || l.Debt != e.Terms.Asset || l.Collateral != client.EscrowPool || o.To == "":
		return cli.Usagef("an escrow loan is liquidated whole, and pays a Bitcoin address: run coffer liquidate max %s btc %s --to ADDRESS", typed.Printable(e.Terms.Asset), l.Borrower)
	case o.MaxFee != "" || o.Paid:
		return cli.Usagef("--max-fee and --until-paid do not apply to an escrow loan: the borrower pays the fee, and coffer escrow show follows the collection")
	}
	assets, err := c.Assets(ctx)
	if err != nil {
		return err
	}
	debt := assets[l.Debt]
	payee, err := cli.PayTo("--to", o.To, assets[client.EscrowPool], "")
	if err != nil {
		return err
	}
	action, err := c.PrepareEscrowLiquidation(ctx, signer.ID(), account, l.Borrower, l.Debt, payee)
	if err != nil {
		return err
	}
	err = o.AskAfter(ctx, s, c, signer, action, func() error {
		p, err := c.Preview(ctx, action)
		if err != nil {
			return err
		}
		if p.Code != "OK" || p.Collection == nil {
			s.ShowPreview(p, debt)
			return nil
		}
		s.PreviewLine("You pay now", cli.HumanUp(p.Collection.Repaid, debt.Decimals, debt.Symbol)+" from your account")
		s.PreviewLine("You receive", view.Bitcoin(p.Collection.Seized)+", once the guardians have signed")
		s.PreviewLine("Otherwise", "your payment is refunded at about "+p.Collection.Deadline.UTC().Format(time.RFC3339))
		return nil
	}, debt, debt)
	if err == nil {
		s.Note("\nNext: wait for the guardians and for Bitcoin. Follow the collection with:\n  %s", s.EscrowCommand(l.Borrower, "show"))
	}
	return err
}
