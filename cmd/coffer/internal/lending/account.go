package lending

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/cmd/coffer/internal/view"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

func newAccountCmd() *cobra.Command {
	var w session.Who
	cmd := session.ClientCommand(&cobra.Command{
		Use: "account", Short: "Show your account's controllers, deposit addresses and balances",
		Example: "  coffer account open\n  coffer account\n  coffer account --with eth --json",
		Args:    cli.Args(cobra.NoArgs),
	}, true, w.NamingLoans("account", func(ctx context.Context, s *session.Session, _ []string) error {
		c, id, err := w.Look(ctx, s)
		if err != nil {
			return err
		}
		a, err := c.Account(ctx, id)
		if client.IsCode(err, "UNKNOWN_ACCOUNT") {
			return fmt.Errorf("%w (run coffer account open%s)", err, s.ChosenFlags("signer", "pin"))
		}
		if err != nil {
			return err
		}
		return showAccount(ctx, s, c, a)
	}))
	w.Flags(cmd)
	cmd.AddCommand(newAccountOpenCmd(), newAccountLinkCmd(), newAccountUnlinkCmd())
	return cmd
}

func newAccountOpenCmd() *cobra.Command {
	var w session.Who
	cmd := session.ClientCommand(&cobra.Command{
		Use: "open", Short: "Open an account for your wallet",
		Long: `Opens an account that the selected key controls. From then on, the cluster watches the account's
deposit addresses.`,
		Example: "  coffer account open\n  coffer account open --with eth\n  coffer account open --signer bc1q…",
		Args:    cli.Args(cobra.NoArgs),
	}, true, func(ctx context.Context, s *session.Session, _ []string) error {
		wallet, c, err := s.Wallet()
		if err != nil {
			return err
		}
		signer, err := wallet.Signer(w.With)
		if err != nil {
			return cli.UsageError(err)
		}
		ids, err := c.AccountsOf(ctx, signer.ID())
		if err == nil && len(ids) == 0 {
			s.HintOthers(ctx, c, wallet, signer)
		}
		if err == nil && len(ids) > 0 && ids[0] != wallet.Pin().AccountOf(signer.ID()) {
			fmt.Fprintf(s.Cmd.ErrOrStderr(), "coffer: this wallet is already linked to account %s\n", ids[0])
		}
		a, err := s.OpenAccount(ctx, c, signer)
		if err != nil {
			return cli.Pending(err)
		}
		ctx, cancel := s.StartTimeout()
		defer cancel()
		return showAccount(ctx, s, c, a)
	})
	cmd.Flags().StringVar(&w.With, "with", "btc", session.WithUsage)
	session.SignerFlags(cmd, true)
	cmd.Flags().Bool("yes", false, "has no effect, because this command never asks for confirmation")
	return cmd
}

// showAccount shows the addresses only if each is the one derived here.
func showAccount(ctx context.Context, s *session.Session, c *client.Client, a *client.Account) error {
	if err := c.CheckAddresses(ctx, a); err != nil {
		if err := s.WarnOfNewKeys(err); err != nil {
			return err
		}
		a.Addresses = nil
	}
	if err := s.WarnOfUnsignedLoan(ctx, c, a); err != nil {
		return err
	}
	view.HideEscrowAddresses(a)
	if len(a.Addresses) > 0 && a.Escrow != nil {
		s.Warn("These addresses only repay the escrow loan. Before you send coins, run coffer repay ASSET.")
	} else if len(a.Addresses) > 0 {
		s.WarnOfMessageLengths()
		s.Warn("Before you send coins, run coffer deposit-address ASSET%s to check the network and token.", s.ChosenFlags("signer", "pin"))
	}
	return s.Show(a, func(p *cli.Printer) {
		p.Row("account", a.ID)
		for _, w := range a.Controllers {
			p.Row("controller", w)
		}
		p.Row("next nonce", a.NextNonce)
		for _, x := range a.Addresses {
			p.Row(x.Purpose+" address on "+x.Chain, x.Pay())
			p.Optional("", x.ICRC1)
		}
		if l := a.PayoutList; l != nil {
			rule := "not required"
			switch {
			case l.Ends != nil:
				rule = "required until " + l.Ends.Format("2006-01-02T15:04:05Z")
			case l.Required:
				rule = "required"
			}
			p.Row("payout list", rule)
			for _, x := range l.Addresses {
				to := x.To
				if x.Pending {
					to += " from " + x.From.Format("2006-01-02T15:04:05Z")
				}
				p.Row("  listed address", to)
			}
		}
		view.LoanRows(p, a, view.SummaryOrNone(ctx, c, a))
		view.PositionRows(p, a.Health, view.PoolsOrNone(ctx, c))
	})
}

func newDepositAddressCmd() *cobra.Command {
	var w session.Who
	var purpose string
	var also []string
	cmd := session.ClientCommand(&cobra.Command{
		SuggestFor: []string{"supply", "lend", "receive", "address"},
		Use:        "deposit-address ASSET", Short: "Show and verify the address for supplying or repaying an asset",
		Long: `Shows the address to which you send ASSET. Coins sent to the supply address are supplied, and
coins sent to the repay address repay debt. Neither needs a signed request. For the supply address,
the command also prints the smallest and the largest deposit that the pool accepts now.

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
		acc, err := c.Account(ctx, id)
		if err != nil {
			acc = &client.Account{} // DepositAddress reports the error.
		}
		if err := s.WarnOfUnsignedLoan(ctx, c, acc); err != nil {
			return err
		}
		if acc.Escrow != nil && purpose == client.Supply {
			return fmt.Errorf("this account is an escrow loan, whose collateral counts only at the escrow's own address: run %s", s.EscrowCommand(id, "show"))
		}
		others, err := session.AlsoClients(c.Pin(), also)
		if err != nil {
			return err
		}
		at, err := c.DepositAddress(ctx, id, asset, purpose, others...)
		if errors.Is(err, client.ErrNoAddress) {
			return fmt.Errorf("%w: the cluster has not generated its keys yet, has just rotated them, or has just listed the chain: try again in a moment", err)
		}
		if err != nil {
			return err
		}
		s.WarnDeposit(ctx, c, asset, purpose)
		if at.ICRC1 != "" && !s.JSON { // apart, so that a script gets one address
			fmt.Fprintf(s.Cmd.ErrOrStderr(), "For wallets that ask for a principal: %s\n", at.ICRC1)
		}
		if purpose == client.Supply && !s.JSON {
			s.WarnOfMessageLengths()
			showDepositLimits(ctx, s, c, asset)
		}
		return s.Show(at, func(p *cli.Printer) { p.Row(at.Pay()) })
	})
	w.Flags(cmd)
	cmd.Flags().StringVar(&purpose, "purpose", client.Supply, "purpose of the deposit: supply or repay")
	cmd.Flags().StringSliceVar(&also, "also", nil, "URLs of other operators' nodes that confirm the address")
	return cmd
}

// showDepositLimits writes to standard error, so that a script gets only the address. The address
// is of use without the limits, so a failure is not reported.
func showDepositLimits(ctx context.Context, s *session.Session, c *client.Client, asset client.Asset) {
	d, err := c.Pool(ctx, asset.ID)
	if err != nil {
		return
	}
	if !cli.IsZero(d.Deficit) {
		s.Warn("This pool has %s. If it is not covered, lenders bear it.", view.DeficitOf(d.Pool))
	}
	most := view.MaxDeposit(d.Pool)
	switch {
	case d.Paused || d.Frozen:
		s.Warn("The pool is paused or frozen. A deposit would be suspended, not supplied.")
		return
	case most != "" && (cli.IsZero(most) || cli.IsLess(most, d.MinDeposit)):
		s.Warn("The pool is at its supply cap or cover limit. A deposit would be suspended, not supplied.")
		return
	case d.MinDepositUntil == nil:
		s.Warn("The node cannot quote the minimum deposit now. A small deposit may not be credited.")
	default:
		s.Warn("Send at least %s in one transfer.\nThis minimum includes fees and is valid until %s.",
			cli.Exact(d.MinDeposit, asset.Decimals, asset.Symbol)+session.OnNetwork(ctx, c, asset), d.MinDepositUntil.Format(time.RFC3339))
	}
	if most != "" {
		s.Warn("Send at most %s, which is the room that the pool has left.\n"+
			"A deposit that does not fit when it arrives is suspended in full, and claiming it costs a fee.",
			cli.Exact(most, asset.Decimals, asset.Symbol))
	}
}
