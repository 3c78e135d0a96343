package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

// control holds the flags of a signed request that makes no payout.
type control struct {
	who
	yes bool
}

// flags adds --with, --account and --yes to cmd.
func (o *control) flags(cmd *cobra.Command) {
	o.who.flags(cmd)
	cmd.Flags().BoolVar(&o.yes, "yes", false, yesUsage)
}

// run shows, signs and submits one request. If co is not nil, it returns a second key that also signs.
func (o *control) run(ctx context.Context, s *session, cmd address.Command, co func(*client.Wallet) (client.Signer, error)) error {
	wallet, c, err := s.wallet()
	if err != nil {
		return err
	}
	signer, account, err := o.resolve(ctx, s, wallet, c, true)
	if err != nil {
		return err
	}
	var second client.Signer
	if co != nil {
		if second, err = co(wallet); err != nil {
			return err
		}
		cmd.NewWallet = second.ID()
	}
	cmd.Signer = signer.ID()
	if cmd.Account, err = client.ParseAccount(account); err != nil {
		return cli.UsageError(err)
	}
	action, err := c.Prepare(ctx, cmd)
	if err != nil {
		return err
	}
	r, err := s.send(ctx, c, signer, second, action, nil, o.yes)
	if err != nil {
		return cli.Pending(err)
	}
	return s.showRequest(r)
}

func newAccountLinkCmd() *cobra.Command {
	var o control
	var file string
	cmd := clientCmd(&cobra.Command{
		Use: "link KEY", Short: "Add another key as a controller of your account",
		Long: `Adds KEY as a controller, so that it can sign requests for the account on its own. Both the
current key and the new key sign this request. The account must have received at least one deposit.

KEY is btc, p2tr, eth, sol or icp. It is taken from your wallet file, or from --new-file.`,
		Example: "  coffer account link eth\n  coffer account link btc --with eth --new-file spare.json --json",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, true, func(ctx context.Context, s *session, a []string) error {
		return o.run(ctx, s, address.Command{Action: address.ActionLinkWallet}, func(w *client.Wallet) (client.Signer, error) {
			if file != "" {
				var err error
				if w, err = client.LoadWallet(file); err != nil {
					return nil, err
				}
			}
			signer, err := w.Signer(a[0])
			if err != nil {
				return nil, cli.UsageError(err)
			}
			return signer, nil
		})
	})
	o.flags(cmd)
	cmd.Flags().StringVar(&file, "new-file", "", "wallet file that holds the new key (default: the same as --file)")
	return cmd
}

func newAccountUnlinkCmd() *cobra.Command {
	var o control
	cmd := clientCmd(&cobra.Command{
		Use: "unlink WALLET", Short: "Remove a controller from your account",
		Long:    "WALLET is a controller as coffer account shows it. You cannot remove the last controller.",
		Example: "  coffer account unlink eip155:1337:0x71C7656EC7ab88b098defB751B7401B5f6d8976F",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, true, func(ctx context.Context, s *session, a []string) error {
		c, err := s.client(nil)
		if err != nil {
			return err
		}
		id, err := cli.AddressOn(ctx, c, a[0], true)
		if err != nil {
			return fmt.Errorf("wallet %s: %w", typed.Printable(a[0]), err)
		}
		return o.run(ctx, s, address.Command{Action: address.ActionUnlinkWallet, Wallet: id}, nil)
	})
	o.flags(cmd)
	return cmd
}

func newPayoutListCmd() *cobra.Command {
	cmd := &cobra.Command{
		Use: "payout-list", Short: "Restrict your account's payouts to a list of addresses",
		Long: `While the payout list is required, the account's coins can be paid out only to listed addresses.

Adding an address and turning the requirement off take effect after a delay, which is 24 hours by
default. Removing an address and turning the requirement on take effect immediately. Run
coffer account to see the list and its pending changes.`,
		Example: "  coffer payout-list add eip155:1337:0x71C7656EC7ab88b098defB751B7401B5f6d8976F\n  coffer payout-list require yes",
	}
	for _, x := range []struct{ use, short, action string }{
		{"add ADDRESS", "Add an address to the payout list, effective after the delay", address.ActionAddPayoutAddress},
		{"remove ADDRESS", "Remove an address from the payout list immediately", address.ActionRemovePayoutAddress},
	} {
		var o control
		verb := x.use[:len(x.use)-len(" ADDRESS")]
		sub := clientCmd(&cobra.Command{
			Use: x.use, Short: x.short, Args: cli.Args(cobra.ExactArgs(1)),
			Example: "  coffer payout-list " + verb + " eip155:1337:0x71C7656EC7ab88b098defB751B7401B5f6d8976F --yes --json",
		}, true, func(ctx context.Context, s *session, a []string) error {
			c, err := s.client(nil)
			if err != nil {
				return err
			}
			to, err := cli.AddressOn(ctx, c, a[0], false)
			if err != nil {
				return fmt.Errorf("address %s: %w", typed.Printable(a[0]), err)
			}
			return o.run(ctx, s, address.Command{Action: x.action, To: to}, nil)
		})
		o.flags(sub)
		cmd.AddCommand(sub)
	}
	var o control
	require := clientCmd(&cobra.Command{
		Use: "require yes|no", Short: "Enforce the payout list now (yes), or stop after the delay (no)",
		Example: "  coffer payout-list require yes\n  coffer payout-list require no --json",
		Args:    cli.Args(cobra.ExactArgs(1)), ValidArgs: []string{"yes", "no"},
	}, true, func(ctx context.Context, s *session, a []string) error {
		if a[0] = strings.ToLower(typed.Clean(a[0])); a[0] != "yes" && a[0] != "no" {
			return cli.Usagef("%q: must be yes or no", a[0])
		}
		return o.run(ctx, s, address.Command{Action: address.ActionRequirePayoutList, On: a[0] == "yes"}, nil)
	})
	o.flags(require)
	cmd.AddCommand(require)
	return cmd
}

func newCancelCmd() *cobra.Command {
	var o control
	cmd := clientCmd(&cobra.Command{
		Use: "cancel [PAYOUT]", Short: "Cancel a queued payout, or invalidate a signed request",
		Long: `With a payout number, cancels that payout. This is possible only while the payout is queued and
no transaction has ever been planned for it.

Without a number, signs a request that only consumes the account's next nonce. A request that you
signed with that nonce but have not submitted can then no longer be executed.`,
		Example: "  coffer cancel 17\n  coffer cancel --yes --json",
		Args:    cli.Args(cobra.MaximumNArgs(1)),
	}, true, func(ctx context.Context, s *session, a []string) error {
		cmd := address.Command{Action: address.ActionCancel}
		if len(a) == 1 {
			n, err := cli.PayoutNumber(a[0])
			if err != nil || n == 0 {
				return cli.Usagef("%q is not a payout number", a[0])
			}
			cmd = address.Command{Action: address.ActionCancelOutflow, Outflow: n}
		}
		return o.run(ctx, s, cmd, nil)
	})
	o.flags(cmd)
	return cmd
}

func newRepayFromSupplyCmd() *cobra.Command {
	var o control
	cmd := clientCmd(&cobra.Command{
		Use: "repay-from-supply AMOUNT|max ASSET", Short: "Repay debt from your supply of the same asset",
		Long: `Repays debt from the account's supply of the same asset. No coins move on a chain, so there is no
fee. The amount max repays as much as your debt and your supply allow.`,
		Example: "  coffer repay-from-supply max usdt.eth\n  coffer repay-from-supply 250.50 usdt.eth --yes --json",
		Args:    cli.Args(cobra.ExactArgs(2)),
	}, true, func(ctx context.Context, s *session, a []string) error {
		wallet, c, err := s.wallet()
		if err != nil {
			return err
		}
		asset, err := c.AssetNamed(ctx, a[1])
		if err != nil {
			return err
		}
		g, err := c.Grammar(ctx)
		if err != nil {
			return err
		}
		cmd := address.Command{Action: address.ActionRepayFromSupply, Pool: asset.ID, Amount: g.MaxAmount(asset.ID)}
		n, err := cli.UnitsOrMax(a[0], asset)
		if err != nil {
			return err
		}
		if n == typed.Max {
			_, account, err := o.resolve(ctx, s, wallet, c, true)
			if err != nil {
				return err
			}
			if n, err = s.most(ctx, c, cmd.Action, account, asset); err != nil {
				return err
			}
		}
		if n != typed.Max {
			cmd.Amount = g.Amount(asset.ID, n)
		}
		return o.run(ctx, s, cmd, nil)
	})
	o.flags(cmd)
	return cmd
}
