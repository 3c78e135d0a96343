package main

import (
	"context"
	"fmt"

	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

// repayment says what ends a debt: coins, and no signature.
type repayment struct {
	Asset   string         `json:"asset"`
	Owed    string         `json:"owed"`
	Send    string         `json:"send"` // what was typed, or a little more than is owed, since interest goes on; what is left is supplied
	Address client.Address `json:"address"`

	Quote *client.DepositQuote `json:"quote,omitempty"` // of the whole debt; nodes of earlier releases give none
}

func newRepayCmd() *cobra.Command {
	var w who
	cmd := clientCmd(&cobra.Command{
		Use: "repay [AMOUNT] ASSET", Short: "Where to send coins that repay a debt, and how much ends it",
		Long: `A debt is repaid by sending coins to the account's repay address; nothing is signed.
The amount shown includes interest and network fees, and leaves out what is on its
way already. What is sent beyond the debt is supplied. To repay with what the
account supplies itself: coffer repay-from-supply.`,
		Example: "  coffer repay usdt.eth\n  coffer repay 100 usdt.eth\n  coffer repay btc --with eth --json",
		Args:    args(cobra.RangeArgs(1, 2)),
	}, true, func(ctx context.Context, s *session, a []string) error {
		c, id, err := w.look(ctx, s)
		if err != nil {
			return err
		}
		asset, err := c.AssetNamed(ctx, a[len(a)-1])
		if err != nil {
			return err
		}
		part := typed.Max
		if len(a) == 2 {
			if part, err = unitsOrMax(a[0], asset); err != nil {
				return err
			}
		}
		acc, err := c.Account(ctx, id)
		if err != nil {
			return err
		}
		out := repayment{Asset: asset.ID}
		for _, p := range acc.Health.Positions {
			if p.Pool == asset.ID {
				out.Owed, out.Send, out.Quote = p.Owed, p.FullRepay, p.Repayment
			}
		}
		if out.Owed == "" || out.Owed == "0" {
			return fmt.Errorf("the account owes no %s", asset.Symbol)
		}
		if part != typed.Max {
			out.Send = s.partialRepayment(part, out.Quote, asset)
		}
		if out.Address, err = c.DepositAddress(ctx, id, asset, client.Repay); err != nil {
			return err
		}
		defer s.showAfterRepayment(acc, out.Quote)
		s.warnDeposit(asset, client.Repay)
		return s.show(out, func(p *printer) {
			p.row("owed now", human(out.Owed, asset.Decimals, asset.Symbol))
			switch send := human(out.Send, asset.Decimals, asset.Symbol); {
			case part != typed.Max:
				p.row("send", send)
			case out.Quote == nil:
				p.row("send", send+" to end it within the hour")
			default:
				quoteRows(p, "send", "to end it", out.Quote, asset.Decimals, asset.Symbol)
			}
			p.row("to", out.Address.Pay())
		})
	})
	w.flags(cmd)
	return cmd
}

// partialRepayment returns the amount that was typed, or the smallest transfer that is credited
// if that is more. It also says what is deducted from it.
func (s *session) partialRepayment(units string, q *client.DepositQuote, asset client.Asset) string {
	if q == nil {
		return units
	}
	wanted, _ := fixed.Parse(units)
	if least, err := fixed.Parse(q.Minimum); err == nil && wanted.Less(least) {
		s.note("%s is too little to be credited, so the amount shown is the minimum.", human(units, asset.Decimals, asset.Symbol))
		units = q.Minimum
	}
	if q.Fee != "0" {
		s.note("A network fee of about %s is deducted, and the rest lowers the debt.", human(q.Fee, asset.Decimals, asset.Symbol))
	}
	return units
}
