package main

import (
	"context"
	"fmt"

	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

// repayment says what ends a debt: coins, and no signature.
type repayment struct {
	Asset   string         `json:"asset"`
	Owed    string         `json:"owed"`
	Send    string         `json:"send"` // what was typed, or a little more than is owed, since interest goes on; what is left is supplied
	Address client.Address `json:"address"`
}

func newRepayCmd() *cobra.Command {
	var w who
	cmd := clientCmd(&cobra.Command{
		Use: "repay [AMOUNT] ASSET", Short: "Where to send coins that repay a debt, and how much ends it",
		Long: `A debt is repaid by sending coins to the account's repay address; nothing is signed.
Any amount lowers it. What is sent beyond the debt is supplied. To repay with what
the account supplies itself: coffer repay-from-supply.`,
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
				out.Owed, out.Send = p.Owed, p.FullRepay
			}
		}
		if out.Owed == "" || out.Owed == "0" {
			return fmt.Errorf("the account owes no %s", asset.Symbol)
		}
		meant := " to end it within the hour"
		if part != typed.Max {
			out.Send, meant = part, ""
		}
		if out.Address, err = c.DepositAddress(ctx, id, asset, client.Repay); err != nil {
			return err
		}
		defer s.showAfterRepayment(acc)
		s.warnDeposit(asset, client.Repay)
		return s.show(out, func(p *printer) {
			p.row("owed now", human(out.Owed, asset.Decimals, asset.Symbol))
			p.row("send", human(out.Send, asset.Decimals, asset.Symbol)+meant)
			p.row("to", out.Address.Pay())
		})
	})
	w.flags(cmd)
	return cmd
}
