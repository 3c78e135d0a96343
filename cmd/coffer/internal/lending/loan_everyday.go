package lending

import (
	"context"
	"errors"
	"fmt"
	"math/big"
	"slices"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

func newLoanCmd() *cobra.Command {
	o := loanFlags{suggests: true}
	cmd := session.ClientCommand(&cobra.Command{
		Use: "loan [AMOUNT ASSET | LOAN]", Short: "Borrow against bitcoin or other coins, or show your loans",
		Aliases: []string{"loans"},
		Long: `With AMOUNT and ASSET, opens a simple loan. You sign its terms once, and then only send coins:

  1. Send the collateral to the printed address. The loan is then paid to --to.
  2. If the price of the collateral falls, add more with coffer top-up, or you can be liquidated.
  3. Repay whenever you like with coffer repay. The collateral then goes back to --return-to.

The collateral is bitcoin unless you pass --collateral-asset. By default, it is enough for a health
factor of 2, so its price can halve before a liquidation. With --no-wallet, you sign nothing and get
a receipt. coffer open-loan --help explains the deadline, the refunds and the fees.

Without arguments, the command shows your loans. LOAN selects one by its ID or its receipt.`,
		Example: `  coffer loan 1000 usdt.eth --to YOUR_ETHEREUM_ADDRESS --return-to YOUR_BITCOIN_ADDRESS
  coffer loan 1000 usdt.eth --collateral 0.1 --to 0x71C7… --return-to bc1q… --no-wallet
  coffer loan
  coffer loan loan-5f0c9a1e.txt`,
		Args: cli.Args(cobra.MaximumNArgs(2)),
	}, true, func(ctx context.Context, s *session.Session, a []string) error {
		f := s.Cmd.Flags()
		opens := slices.ContainsFunc([]string{"to", "return-to", "refund-to", "collateral", "collateral-asset", "no-wallet"}, f.Changed)
		switch {
		case len(a) == 2 && (o.to == "" || o.back.returnTo+o.back.refundTo == ""):
			return cli.Usagef("a loan needs two addresses of your own:\n  --to ADDRESS         receives the loan\n  --return-to ADDRESS  receives the collateral once you have repaid")
		case len(a) == 2:
			return o.open(ctx, s, a)
		case opens || len(a) == 1 && looksLikeAmount(a[0]):
			return cli.Usagef("to open a loan, give its amount and its asset, as in coffer loan 1000 usdt.eth")
		case len(a) == 1:
			return showLoan(ctx, s, a[0])
		}
		return listLoans(ctx, s, &session.Who{With: o.with})
	})
	o.addTo(cmd)
	cmd.Flags().Lookup("collateral").Usage = "amount of collateral that you will send (default: enough for a health factor of 2)"
	return cmd
}

func looksLikeAmount(text string) bool {
	_, err := cli.Units(text, client.Asset{Decimals: 18})
	return err == nil && len(text) < len("5f0c9a1e7b3d2c445f0c9a1e7b3d2c44")
}

// listLoans shows a wallet's open loans, or else its newest one.
func listLoans(ctx context.Context, s *session.Session, w *session.Who) error {
	h, err := w.Holdings(ctx, s)
	if err != nil {
		return err
	}
	h.Open = slices.DeleteFunc(h.Open, func(l session.WalletLoan) bool { return l.Loan == nil && l.Escrow == nil && !l.HasDebt() })
	if len(h.Open) == 0 && h.Ended != nil {
		h.Open = append(h.Open, *h.Ended)
	}
	return showHoldings(s, h, "This wallet has no loan. To open one, run coffer loan AMOUNT ASSET --to ADDRESS --return-to ADDRESS")
}

// showLoan shows the loan that an account's ID or a receipt names.
func showLoan(ctx context.Context, s *session.Session, name string) error {
	if id, err := client.AccountID(name); err == nil {
		c, err := s.Pinned(ctx)
		if err != nil {
			return err
		}
		if a, err := c.Account(ctx, id); err == nil && !a.IsUnsignedLoan() {
			return showHoldings(s, session.Holdings{Client: c, Open: []session.WalletLoan{{Account: a}}}, "")
		}
	}
	return openReceipt(ctx, s, name, "")
}

const (
	// suggestedHealthFactor lets the collateral's price halve. The app suggests the same.
	suggestedHealthFactor = 2
	// suggestedDigits keeps the amount easy to type into a wallet.
	suggestedDigits = 3
)

// suggestedCollateral returns the collateral for a safe loan, in base units.
func suggestedCollateral(ctx context.Context, c *client.Client, t client.LoanTerms) (string, error) {
	debt, err := c.Pool(ctx, t.Pool)
	if err != nil {
		return "", err
	}
	collateral, err := c.Pool(ctx, t.CollateralPool)
	switch {
	case err != nil:
		return "", err
	case t.Pool == t.CollateralPool:
		return "", cli.Usagef("the collateral must be another asset than the loan: pass --collateral-asset")
	case collateral.LT == 0:
		return "", fmt.Errorf("%s cannot be collateral: pass another --collateral-asset", t.CollateralPool)
	case debt.Price == nil || collateral.Price == nil:
		return "", errors.New("an asset of the loan has no price yet: try again in a minute")
	}
	number := func(text string) *big.Int {
		n, ok := new(big.Int).SetString(text, 10)
		if !ok {
			return new(big.Int)
		}
		return n
	}
	power := func(n int) *big.Int { return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n)), nil) }
	needed := number(t.Amount)
	needed.Mul(needed, number(debt.Price.High)).Mul(needed, power(int(collateral.Decimals))).Mul(needed, big.NewInt(suggestedHealthFactor*10_000))
	perUnit := number(collateral.Price.Low)
	if perUnit.Mul(perUnit, power(int(debt.Decimals))).Mul(perUnit, new(big.Int).SetUint64(collateral.LT)); perUnit.Sign() <= 0 {
		return "", errors.New("the node reports no valid price for the collateral: pass --collateral")
	}
	divideUp := func(a, b *big.Int) *big.Int { return a.Add(a, b).Sub(a, big.NewInt(1)).Quo(a, b) }
	if needed = divideUp(needed, perUnit); needed.Cmp(number(collateral.MinSupply)) < 0 {
		needed = number(collateral.MinSupply)
	}
	step := power(max(0, len(needed.String())-suggestedDigits))
	return needed.Mul(divideUp(needed, step), step).String(), nil
}
