package lending

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

// transfer is the output of coffer supply and coffer top-up.
type transfer struct {
	session.Deposit
	Account string `json:"account"`
	Asset   string `json:"asset"`
	Send    string `json:"send,omitempty"` // in base units, if an amount was typed or quoted
}

func newSupplyCmd() *cobra.Command {
	var w session.Who
	cmd := session.ClientCommand(&cobra.Command{
		Use: "supply [AMOUNT] ASSET", Short: "Lend an asset: show where to send it to earn interest",
		Aliases: []string{"deposit", "lend"}, SuggestFor: []string{"earn", "save", "receive", "address"},
		Long: `Prints the address to which you send ASSET, from any wallet or exchange. The coins then earn
interest, and you can borrow against them with coffer borrow. The command opens your account if you
have none. With AMOUNT, it also checks that the pool would accept that much.

Standard output is the address alone. It is derived from your pinned keys, and not taken from the
node. Your supply does not protect a loan from coffer loan: use coffer top-up for that.`,
		Example: "  coffer supply btc\n  coffer supply 5000 usdt.eth",
		Args:    cli.Args(cobra.RangeArgs(1, 2)),
	}, true, func(ctx context.Context, s *session.Session, a []string) error {
		wallet, c, err := s.Wallet()
		if err != nil {
			return err
		}
		asset, err := c.AssetNamed(ctx, a[len(a)-1])
		if err != nil {
			return err
		}
		out := transfer{Asset: asset.ID}
		if len(a) == 2 {
			if out.Send, err = cli.Units(a[0], asset); err != nil {
				return err
			}
		}
		account, err := openIfNew(ctx, s, &w, wallet)
		if err != nil {
			return err
		}
		if account.Loan != nil {
			return cli.Usagef("this account is a simple loan, which takes only its collateral: run %s", s.LoanCommand(account.ID, "top-up"))
		}
		ctx, cancel := s.StartTimeout()
		defer cancel()
		var warn func()
		if out.Deposit, warn, err = verifiedDeposit(ctx, s, c, account, asset, client.Supply); err == nil {
			err = cmp.Or(out.CheckRoom(out.Send), out.CheckMinimum(out.Send))
		}
		if err != nil {
			return err
		}
		if out.Account = account.ID; s.JSON {
			return s.Show(out, nil)
		}
		if err := s.ShowAlone(out.Deposit); err != nil {
			return err
		}
		warn()
		if !cli.IsZero(out.Fee) {
			s.Warn("A network fee of about %s is deducted from the deposit.", cli.HumanUp(out.Fee, asset.Decimals, asset.Symbol))
		}
		amount := cli.Name(asset.Symbol)
		if out.Send != "" {
			amount = out.Exact(out.Send)
		}
		s.Warn("Next: send %s to the address, and follow it with coffer balance --wait%s", amount, s.ChosenFlags("account", "with", "signer", "file", "pin", "dir", "api"))
		warnOfSeparateLoans(s, c, wallet, w)
		return nil
	})
	w.SigningFlags(cmd)
	cmd.Flags().Lookup("also").Usage = confirmAddressUsage
	cmd.Flags().Bool("yes", false, "has no effect, because this command never asks for confirmation")
	return cmd
}

// openIfNew returns the account that deposits go to. It opens the selected key's own account, unless another key of the
// wallet file has one that the user may mean.
func openIfNew(ctx context.Context, s *session.Session, w *session.Who, wallet *client.Wallet) (*client.Account, error) {
	c, id, err := w.Depositor(ctx, s)
	if err != nil {
		return nil, err
	}
	a, err := c.Account(ctx, id)
	isNew := client.IsCode(err, "UNKNOWN_ACCOUNT") || err == nil && len(a.Controllers) == 0
	if w.Account != "" || err != nil && !isNew {
		return a, err
	}
	signer, err := wallet.Signer(w.With)
	switch {
	case err != nil:
		return nil, cli.UsageError(err)
	case !isNew && !slices.Contains(a.Controllers, signer.ID().String()):
		return nil, fmt.Errorf("the selected key no longer controls the account %s, so it could not withdraw a deposit: use another key", id)
	case !isNew:
		return a, nil
	}
	if _, other := session.OtherAccount(ctx, c, wallet, signer); other != "" && !s.Cmd.Flags().Changed("with") {
		return nil, cli.Usagef("select a key with --with. To open a second account, pass --with %s", w.With)
	}
	stdout := s.Cmd.OutOrStdout()
	s.Cmd.SetOut(s.Cmd.ErrOrStderr()) // The message that an outside wallet signs must not precede the address.
	defer s.Cmd.SetOut(stdout)
	a, err = s.OpenAccount(ctx, c, signer)
	return a, cli.Pending(err)
}

// warnOfSeparateLoans tells a borrower that the address does not lead to their loans.
func warnOfSeparateLoans(s *session.Session, c *client.Client, wallet *client.Wallet, w session.Who) {
	if w.Account != "" {
		return
	}
	ctx, cancel := context.WithTimeout(s.Cmd.Context(), min(s.Timeout, session.LoanHintTimeout))
	defer cancel()
	if loans, _ := session.OpenLoans(ctx, c, session.WalletKeys(wallet)...); len(loans) > 0 { // The address is right without this.
		s.Warn("This deposit does not protect a loan from coffer loan. To add collateral to one, run coffer top-up%s", s.ChosenFlags("signer", "file", "pin", "dir", "api"))
	}
}

// verifiedDeposit returns an account's address, which the nodes in --also confirm, and a function that prints the
// warnings that apply to that address.
func verifiedDeposit(ctx context.Context, s *session.Session, c *client.Client, a *client.Account, asset client.Asset, purpose string) (d session.Deposit, warn func(), err error) {
	warnOfLoan, err := s.UnsignedLoanWarning(ctx, c, a)
	if err != nil {
		return d, nil, err
	}
	if a.Escrow != nil && purpose == client.Supply {
		return d, nil, fmt.Errorf("this account is an escrow loan, whose collateral counts only at the escrow's own address: run %s", s.EscrowCommand(a.ID, "show"))
	}
	also, _ := s.Cmd.Flags().GetStringSlice("also") // A command without the flag asks one node.
	others, err := session.AlsoClients(c.Pin(), also)
	if err != nil {
		return d, nil, err
	}
	d, err = session.DepositAddress(ctx, c, a, asset, purpose, others...)
	return d, func() {
		if purpose == client.Supply && a.Loan != nil {
			s.WarnDeposit(ctx, c, asset, "collateral")
		} else {
			s.WarnDeposit(ctx, c, asset, purpose)
		}
		if warnOfLoan(); purpose == client.Supply && a.Loan == nil {
			s.WarnOfMessageLengths()
		}
	}, err
}

const confirmAddressUsage = "URLs of other operators' nodes that confirm the address"

func newDepositAddressCmd() *cobra.Command {
	var w session.Who
	var purpose string
	cmd := session.ClientCommand(&cobra.Command{
		Use: "deposit-address ASSET", Short: "Show and verify the address for supplying or repaying an asset",
		Long: `Shows the address to which you send ASSET. Coins sent to the supply address are supplied, and
coins sent to the repay address repay debt. Neither needs a signed request. Standard output is the
address alone. The smallest and the largest transfer that it accepts now go to standard error.

The command derives the address from the master key pinned in your wallet and compares it with the
address that the node reports. If they differ, it prints no address and exits with code 1. Do not
use that node.

On the Internet Computer, it prints the 64-digit account identifier that exchanges ask for, and
also the ICRC-1 form of the same account for wallets.`,
		Example: "  coffer deposit-address btc\n  coffer deposit-address usdt.eth --purpose repay\n  coffer deposit-address btc --also http://127.0.0.1:7002",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, true, func(ctx context.Context, s *session.Session, a []string) error {
		if purpose = strings.ToLower(typed.Clean(purpose)); purpose != client.Supply && purpose != client.Repay {
			return cli.Usagef("--purpose %q: must be %s or %s", purpose, client.Supply, client.Repay)
		}
		c, id, err := w.Depositor(ctx, s)
		if err != nil {
			return err
		}
		asset, err := c.AssetNamed(ctx, a[0])
		if err != nil {
			return err
		}
		account, err := c.Account(ctx, id)
		if err != nil {
			account = &client.Account{ID: id} // Reading the address reports the error.
		}
		d, warn, err := verifiedDeposit(ctx, s, c, account, asset, purpose)
		if err != nil {
			return err
		}
		if s.JSON {
			return s.Show(d.Address, nil)
		}
		defer warn()
		return s.ShowAlone(d)
	})
	w.Flags(cmd)
	cmd.Flags().StringVar(&purpose, "purpose", client.Supply, "purpose of the deposit: supply or repay")
	cmd.Flags().StringSlice("also", nil, confirmAddressUsage)
	return cmd
}
