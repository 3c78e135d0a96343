package lending

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/ledger/address/typed"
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
	Limits  session.Limits `json:"limits"`

	Quote *client.DepositQuote `json:"quote,omitempty"` // of the whole debt
}

func newRepayCmd() *cobra.Command {
	var w session.Who
	cmd := session.ClientCommand(&cobra.Command{
		Use: "repay [AMOUNT] [ASSET] [RECEIPT]", Short: "Show how much to send, and where, to repay a debt",
		Long: `You repay a debt by sending coins to the account's repay address, so this command signs nothing.
Without AMOUNT, it shows the amount that clears the debt, less any repayments that are already on
their way. The amount allows for network fees, and for interest at the pool's highest rate during
the hour in which you can send it and until it is credited. Any surplus is supplied.

If your wallet has one debt, you need no arguments. Otherwise the command lists its loans, and you
select one with --account. With ASSET and --json, it never selects a loan for you. Select a loan
that you opened without a wallet by its RECEIPT, as a file or a link. For an escrow loan, the amount
includes at least an extra day's interest, and coffer claim returns the surplus.

To repay from the account's own supply, use coffer repay-from-supply.`,
		Example: "  coffer repay\n  coffer repay 100 usdt.eth\n  coffer repay btc --with eth --json",
		Args:    cli.Args(cobra.MaximumNArgs(3)),
	}, true, w.NamingLoans("repay", func(ctx context.Context, s *session.Session, a []string) error {
		amount, assetName, err := transferArguments(ctx, s, &w, a)
		if err != nil {
			return err
		}
		if assetName == "" && s.Receipt != nil {
			assetName = s.Receipt.Command.Pool
		}
		c, acc, asset, err := debtToRepay(ctx, s, &w, assetName)
		if err != nil {
			return err
		}
		if err := verifyChoice(ctx, s, c, acc, asset, w.Listed, assetName); err != nil {
			return err
		}
		part := typed.Max
		if amount != "" {
			if part, err = cli.UnitsOrMax(amount, asset); err != nil {
				return err
			}
		}
		x := session.PositionIn(acc, asset.ID)
		out := repayment{Account: acc.ID, Asset: asset.ID, Owed: x.Owed, Send: x.FullRepay, Quote: x.Repayment}
		if e := acc.Escrow; e != nil && e.Phase != client.EscrowActive {
			return fmt.Errorf("this escrow loan cannot be repaid now, because it is %s.\n%s", view.EscrowState(*e), s.EscrowStep(*e))
		}
		if cli.IsZero(out.Owed) {
			return fmt.Errorf("the account owes no %s", asset.Symbol)
		}
		if out.Quote == nil {
			return errors.New("the node reports a debt without the amount that repays it: use another node")
		}
		var notes []string
		if part != typed.Max {
			out.Send, notes = partialRepayment(part, out.Quote, asset)
		}
		d, warn, err := verifiedDeposit(ctx, s, c, acc, asset, client.Repay)
		if err != nil {
			return err
		}
		out.Address, out.Limits = d.Address, d.Limits
		defer s.ShowAfterRepayment(acc, out.Quote)
		defer warn()
		return s.Show(out, func(p *cli.Printer) {
			switch send := d.Exact(out.Send); {
			case part != typed.Max:
				p.Row("send", send)
				p.Remark(strings.Join(notes, " "))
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
			d.Print(p, "to", p)
			p.Row("current debt", cli.HumanUp(out.Owed, asset.Decimals, asset.Symbol))
			p.Row("account", acc.ID+s.KeyOf(acc.ID))
		})
	}))
	w.Flags(cmd)
	return cmd
}

// debtToRepay returns the account and the asset of a repayment. The name of the asset may be empty.
func debtToRepay(ctx context.Context, s *session.Session, w *session.Who, name string) (c *client.Client, a *client.Account, asset client.Asset, err error) {
	if name == "" {
		return onlyDebt(ctx, s, w)
	}
	c, id, err := w.Look(ctx, s)
	if err != nil {
		return nil, nil, asset, err
	}
	a, err = c.Account(ctx, id)
	if w.Account == "" && !s.JSON && (client.IsCode(err, "UNKNOWN_ACCOUNT") || err == nil && !a.HasDebt()) { // Scripts must name a loan.
		if h, failed := w.Holdings(ctx, s); failed == nil && len(indebted(h)) == 1 && w.IsOfSelectedKey(indebted(h)[0]) {
			a, err = w.SelectOne(s, indebted(h), "repay")
		}
	}
	asset, unknown := assetAmong(ctx, c, name, debtsOf(a))
	return c, a, asset, cmp.Or(unknown, err)
}

// verifyChoice checks what the user has not named, because the node's answers have selected it. An account from the
// node's list must be proven to exist, and an unsigned loan's asset must be the one in its terms.
func verifyChoice(ctx context.Context, s *session.Session, c *client.Client, a *client.Account, asset client.Asset, listed bool, name string) error {
	if a.IsUnsignedLoan() && asset.ID != a.Loan.Pool && (s.Receipt != nil || !strings.EqualFold(typed.Clean(name), asset.ID)) {
		return fmt.Errorf("this loan is repaid in %s, and it would not return %s automatically", cli.Name(a.Loan.Pool), asset.ID)
	}
	if !listed {
		return nil
	}
	if err := c.ProveExistence(ctx, a.ID); err != nil {
		return fmt.Errorf("%w\nTo repay without that check, pass --account with the ID that was shown when you opened the loan", err)
	}
	return nil
}

// onlyDebt returns the one debt that the wallet or the named account has.
func onlyDebt(ctx context.Context, s *session.Session, w *session.Who) (c *client.Client, a *client.Account, asset client.Asset, err error) {
	h, err := w.Holdings(ctx, s)
	if err != nil {
		return nil, nil, asset, err
	}
	if len(indebted(h)) == 0 {
		return nil, nil, asset, errors.New("found no debt to repay.\n" + session.ReceiptAdvice)
	}
	if a, err = w.SelectOne(s, indebted(h), "repay"); err != nil {
		return nil, nil, asset, err
	}
	pools := debtsOf(a)
	if len(pools) != 1 {
		return nil, nil, asset, cli.Usagef("the account owes several assets, so name one: %s", strings.Join(pools, " or "))
	}
	asset, err = h.Client.AssetNamed(ctx, pools[0])
	return h.Client, a, asset, err
}

func indebted(h session.Holdings) []session.WalletLoan {
	return slices.DeleteFunc(slices.Clone(h.Open), func(l session.WalletLoan) bool { return !l.HasDebt() })
}

// debtsOf returns the pools in which an account owes something. The account may be nil.
func debtsOf(a *client.Account) (pools []string) {
	if a == nil {
		return nil
	}
	for _, x := range a.Health.Positions {
		if !cli.IsZero(x.Owed) {
			pools = append(pools, cli.Name(x.Pool))
		}
	}
	return pools
}

// partialRepayment returns the amount that was typed, or the smallest transfer that is credited if that is
// more. The notes also say what is deducted from it.
func partialRepayment(units string, q *client.DepositQuote, asset client.Asset) (_ string, notes []string) {
	if cli.IsLess(units, q.Minimum) {
		notes = append(notes, cli.Exact(units, asset.Decimals, asset.Symbol)+" is too small to be credited, so the minimum is shown instead.")
		units = q.Minimum
	}
	if q.Fee != "0" {
		notes = append(notes, "A network fee of about "+cli.HumanUp(q.Fee, asset.Decimals, asset.Symbol)+" is deducted, and the rest reduces the debt.")
	}
	return units, notes
}
