package lending

import (
	"context"
	"fmt"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

// repayment is the output of coffer repay: the transfer that repays a debt without a signed request.
type repayment struct {
	Account string         `json:"account"`
	Asset   string         `json:"asset"`
	Owed    string         `json:"owed"`
	Send    string         `json:"send"` // the typed amount, or the debt plus a margin for interest; a surplus is supplied
	Address client.Address `json:"address"`

	Quote *client.DepositQuote `json:"quote,omitempty"` // of the whole debt; nodes of earlier releases give none
}

func newRepayCmd() *cobra.Command {
	var w session.Who
	cmd := session.ClientCommand(&cobra.Command{
		Use: "repay [AMOUNT] ASSET", Short: "Show how much to send, and where, to repay a debt",
		Long: `You repay a debt by sending coins to the account's repay address, so this command signs nothing.
Without AMOUNT, it shows the amount that clears the debt, less any repayments that are already on
their way. The amount allows for network fees, and for interest at the pool's highest rate during
the hour in which you can send it and until it is credited. Any surplus is supplied.

To repay a simple or escrow loan, pass its ID to --account. Otherwise the command lists the wallet's
open loans on standard error, with the command that repays each. For an escrow loan, the amount
includes at least an extra day's interest, and you can claim the surplus with coffer claim.

To repay from the account's own supply, use coffer repay-from-supply.`,
		Example: "  coffer repay usdt.eth\n  coffer repay 100 usdt.eth\n  coffer repay btc --with eth --json",
		Args:    cli.Args(cobra.RangeArgs(1, 2)),
	}, true, w.NamingLoans("repay", func(ctx context.Context, s *session.Session, a []string) error {
		c, id, err := w.Look(ctx, s)
		if err != nil {
			return err
		}
		asset, err := c.AssetNamed(ctx, a[len(a)-1])
		if err != nil {
			return err
		}
		part := typed.Max
		if len(a) == 2 {
			if part, err = cli.UnitsOrMax(a[0], asset); err != nil {
				return err
			}
		}
		acc, err := c.Account(ctx, id)
		if err != nil {
			return err
		}
		if err := s.WarnOfUnsignedLoan(ctx, c, acc); err != nil {
			return err
		}
		out := repayment{Account: acc.ID, Asset: asset.ID}
		for _, p := range acc.Health.Positions {
			if p.Pool == asset.ID {
				out.Owed, out.Send, out.Quote = p.Owed, p.FullRepay, p.Repayment
			}
		}
		if e := acc.Escrow; e != nil && e.Phase != client.EscrowActive {
			return fmt.Errorf("this escrow loan cannot be repaid now, because it is %s.\n%s", view.EscrowState(*e), s.EscrowStep(*e))
		}
		if cli.IsZero(out.Owed) {
			return fmt.Errorf("the account owes no %s", asset.Symbol)
		}
		if part != typed.Max {
			out.Send = partialRepayment(s, part, out.Quote, asset)
		}
		if out.Address, err = c.DepositAddress(ctx, acc.ID, asset, client.Repay); err != nil {
			return err
		}
		defer s.ShowAfterRepayment(acc, out.Quote)
		s.WarnDeposit(ctx, c, asset, client.Repay)
		return s.Show(out, func(p *cli.Printer) {
			p.Row("current debt", cli.HumanUp(out.Owed, asset.Decimals, asset.Symbol))
			switch send := cli.Exact(out.Send, asset.Decimals, asset.Symbol) + session.OnNetwork(ctx, c, asset); {
			case part != typed.Max:
				p.Row("send", send)
			case out.Quote == nil:
				p.Row("send", send+" within an hour to clear the debt")
			default:
				view.QuoteRows(p, "send", "to clear the debt", out.Quote, asset.Decimals, asset.Symbol)
				switch {
				case session.OnItsWayInFull(out.Quote):
				case acc.Escrow != nil:
					p.Row("  interest", "included, with at least an extra day so that no debt remains")
				default:
					p.Row("  interest", "included until the repayment is credited, at the pool's highest rate")
				}
			}
			p.Row("to", out.Address.Pay())
		})
	}))
	w.Flags(cmd)
	return cmd
}

// partialRepayment returns the amount that was typed, or the smallest transfer that is credited if that is
// more. It also reports what is deducted from it.
func partialRepayment(s *session.Session, units string, q *client.DepositQuote, asset client.Asset) string {
	if q == nil {
		return units
	}
	wanted, _ := fixed.Parse(units)
	if least, err := fixed.Parse(q.Minimum); err == nil && wanted.Less(least) {
		s.Note("%s is too small to be credited, so the minimum is shown instead.", cli.Exact(units, asset.Decimals, asset.Symbol))
		units = q.Minimum
	}
	if q.Fee != "0" {
		s.Note("A network fee of about %s is deducted, and the rest reduces the debt.", cli.HumanUp(q.Fee, asset.Decimals, asset.Symbol))
	}
	return units
}
