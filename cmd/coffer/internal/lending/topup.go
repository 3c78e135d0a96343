package lending

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

func newTopUpCmd() *cobra.Command {
	var w session.Who
	cmd := session.ClientCommand(&cobra.Command{
		Use: "top-up [AMOUNT] [ASSET] [RECEIPT]", Short: "Show where to send more collateral for a loan",
		Aliases: []string{"topup"}, SuggestFor: []string{"add-collateral", "collateral"},
		Long: `You add collateral by sending coins, so this command signs nothing. It prints the address of your
loan, and the amount that restores a health factor of 1.5 if the loan is below that. With AMOUNT, it
checks that the pool would accept that much.

If you have several loans, the command lists them, and you select one with --account. Select a
loan that you opened without a wallet by its RECEIPT, as a file or a link.`,
		Example: "  coffer top-up\n  coffer top-up 0.05 btc\n  coffer top-up --account 5f0c9a1e7b3d2c445f0c9a1e7b3d2c44",
		Args:    cli.Args(cobra.MaximumNArgs(3)),
	}, true, func(ctx context.Context, s *session.Session, args []string) error {
		amount, assetName, err := transferArguments(ctx, s, &w, args)
		if err != nil {
			return err
		}
		h, err := w.Holdings(ctx, s)
		if err != nil {
			return err
		}
		loans := slices.DeleteFunc(h.Open, func(l session.WalletLoan) bool { return !l.HasDebt() && !awaitsGrant(l.Account) })
		if len(loans) == 0 {
			return errors.New("found no loan to top up. To lend an asset, use coffer supply.\n" + session.ReceiptAdvice)
		}
		a, err := w.SelectOne(s, loans, "top-up")
		if err != nil {
			return err
		}
		asset, err := collateralOf(ctx, h.Client, a, assetName)
		if err != nil {
			return err
		}
		d, warn, err := verifiedDeposit(ctx, s, h.Client, a, asset, client.Supply)
		if err != nil {
			return err
		}
		out := transfer{Deposit: d, Account: a.ID, Asset: asset.ID}
		quote, result := neededCollateral(a, asset.ID)
		if amount != "" {
			if out.Send, err = cli.Units(amount, asset); err != nil {
				return err
			}
			if err := out.CheckMinimum(out.Send); err != nil {
				return err
			}
		} else if quote != nil {
			out.Send = quote.Amount
		}
		full := out.CheckRoom(out.Send)
		if full != nil && !a.HasDebt() { // A loan with debt gets the address, because a suspended deposit can still save it.
			return full
		}
		err = s.Show(out, func(p *cli.Printer) {
			out.Print(p, "send collateral to", p)
			if amount != "" {
				p.Row("send", out.Exact(out.Send))
			}
			if awaitsGrant(a) {
				p.Row("collateral deadline", a.Loan.Until.UTC().Format(time.RFC3339))
			}
			if quote != nil {
				view.QuoteRows(p, "needed", result, quote, asset.Decimals, asset.Symbol)
			}
			p.Row("account", a.ID+s.KeyOf(a.ID))
			if a.HasDebt() {
				view.HealthRows(p, a.Health)
			}
			view.SuspendedRows(p, a, session.PositionIn(a, asset.ID), s.Reader(a))
		})
		if warn(); err == nil && awaitsGrant(a) && amount == "" {
			return s.ShowNextStep(ctx, h.Client, a, &d)
		}
		if full != nil {
			s.Note("\nWarning: %v.\n%s\nA repayment always counts:\n  %s", full, view.SuspendedTopUp, s.TransferCommand(a.ID, "repay"))
		} else {
			s.Note("\nThe coins protect the loan once they are final. Follow them with:\n  %s", s.LoanCommand(a.ID, "balance --wait"))
		}
		return err
	})
	w.Flags(cmd)
	cmd.Flags().StringSlice("also", nil, confirmAddressUsage)
	return cmd
}

// transferArguments reads the optional arguments AMOUNT, ASSET and RECEIPT.
func transferArguments(ctx context.Context, s *session.Session, w *session.Who, args []string) (amount, asset string, err error) {
	switch args, err = w.SelectReceipt(ctx, s, args); {
	case err != nil || len(args) == 0:
		return "", "", err
	case len(args) > 2 || slices.Contains(args, ""): // A script's unset variable must not select a default.
		return "", "", cli.Usagef("expected an amount, an asset or both, as in 100 usdt.eth")
	case len(args) == 2:
		return args[0], args[1], nil
	case typed.IsMax(args[0]) || !strings.ContainsFunc(args[0], unicode.IsLetter):
		return args[0], "", nil
	}
	return "", args[0], nil
}

// awaitsGrant reports whether an account is a loan that can still be granted.
func awaitsGrant(a *client.Account) bool {
	return a.Loan != nil && a.Loan.Phase == "WAITING" && a.Loan.Status != "expired" || a.Escrow != nil && view.Grantable(*a.Escrow)
}

// collateralOf returns the named asset, or else the account's only collateral. A simple loan takes no other asset,
// because it would not return that.
func collateralOf(ctx context.Context, c *client.Client, a *client.Account, name string) (client.Asset, error) {
	all, err := c.Pools(ctx)
	if err != nil {
		return client.Asset{}, err
	}
	counts := func(id string) bool {
		return slices.ContainsFunc(all.Pools, func(p client.Pool) bool { return p.ID == id && p.LT > 0 })
	}
	var pools []string
	switch {
	case a.Escrow != nil:
		pools = []string{client.EscrowPool}
	case a.Loan != nil:
		pools = []string{a.Loan.CollateralPool}
	default:
		for _, x := range a.Health.Positions {
			if !cli.IsZero(x.Supplied) && counts(x.Pool) {
				pools = append(pools, cli.Name(x.Pool))
			}
		}
	}
	if name == "" && len(pools) != 1 {
		return client.Asset{}, cli.Usagef("name the asset that you want to add, as in coffer top-up %s", append(pools, "btc")[0])
	}
	if name == "" {
		name = pools[0]
	}
	asset, err := assetAmong(ctx, c, name, pools)
	switch {
	case err != nil:
	case a.Loan != nil && asset.ID != pools[0]:
		err = cli.Usagef("this loan's collateral is %s, and it would not return %s automatically", cli.Name(pools[0]), asset.ID)
	case a.Escrow == nil && !counts(asset.ID):
		err = cli.Usagef("%s cannot be collateral, so it would not protect the loan: name another asset, or repay", asset.ID)
	}
	return asset, err
}

// assetAmong is AssetNamed, but a symbol that several networks have means the only one of the pools that has it.
func assetAmong(ctx context.Context, c *client.Client, name string, pools []string) (client.Asset, error) {
	assets, err := c.Assets(ctx)
	if err != nil {
		return client.Asset{}, err
	}
	matches := slices.DeleteFunc(slices.Clone(pools), func(id string) bool { return !strings.EqualFold(assets[id].Symbol, typed.Clean(name)) })
	if _, isID := assets[strings.ToLower(typed.Clean(name))]; !isID && len(matches) == 1 {
		name = matches[0]
	}
	return c.AssetNamed(ctx, name)
}

// neededCollateral returns the quote of the collateral that a loan lacks, if any, with what that achieves.
func neededCollateral(a *client.Account, pool string) (q *client.DepositQuote, result string) {
	if a.Loan != nil && a.Loan.Deposit != nil {
		return a.Loan.Deposit, "to get the loan"
	}
	if t := session.PositionIn(a, pool).TopUp; t != nil {
		return &t.DepositQuote, view.TopUpResult(t)
	}
	return nil, ""
}
