package lending

import (
	"context"
	"fmt"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/cmd/coffer/internal/session"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

func newAccountLinkCmd() *cobra.Command {
	var o session.AccountRequest
	var file, command string
	cmd := session.ClientCommand(&cobra.Command{
		Use: "link KEY|ADDRESS", Short: "Add another key as a controller of your account",
		Long: `Adds KEY as a controller, so that it can sign requests for the account on its own. Both the
current key and the new key sign this request. The account must have received at least one deposit.

KEY is btc, p2tr, eth, sol or icp. It is taken from your wallet file, or from --new-file.
To link an outside wallet, give its ADDRESS. You paste its signature, or pass --new-sign-command.`,
		Example: "  coffer account link eth\n  coffer account link btc --with eth --new-file spare.json --json",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, true, func(ctx context.Context, s *session.Session, a []string) error {
		return o.Run(ctx, s, address.Command{Action: address.ActionLinkWallet}, func(w *client.Wallet, c *client.Client) (client.Signer, error) {
			const longestKeyName = len("eip712")
			if file == "" && (len(typed.Clean(a[0])) > longestKeyName || command != "") {
				id, err := cli.AddressOn(ctx, c, a[0], true)
				return s.NewOutsideSigner(id, command), err
			}
			var err error
			if file != "" {
				w, err = client.LoadWallet(file)
			} else if !w.HasKeys() {
				_, w, err = s.LoadWallet()
			}
			if err != nil {
				return nil, err
			}
			signer, err := w.Signer(a[0])
			if err != nil {
				return nil, cli.UsageError(err)
			}
			return signer, nil
		})
	})
	o.Flags(cmd)
	cmd.Flags().StringVar(&file, "new-file", "", "wallet file that holds the new key (default: the same as --file)")
	cmd.Flags().StringVar(&command, "new-sign-command", "", "like --sign-command, for the outside wallet that is linked")
	cmd.MarkFlagsMutuallyExclusive("new-file", "new-sign-command")
	return cmd
}

func newAccountUnlinkCmd() *cobra.Command {
	var o session.AccountRequest
	cmd := session.ClientCommand(&cobra.Command{
		Use: "unlink WALLET", Short: "Remove a controller from your account",
		Long:    "WALLET is a controller as coffer account shows it. You cannot remove the last controller.",
		Example: "  coffer account unlink eip155:1337:0x71C7656EC7ab88b098defB751B7401B5f6d8976F",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, true, session.WithClient(func(ctx context.Context, s *session.Session, c *client.Client, a []string) error {
		id, err := cli.AddressOn(ctx, c, a[0], true)
		if err != nil {
			return fmt.Errorf("wallet %s: %w", typed.Printable(a[0]), err)
		}
		return o.Run(ctx, s, address.Command{Action: address.ActionUnlinkWallet, Wallet: id}, nil)
	}))
	o.Flags(cmd)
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
		var o session.AccountRequest
		verb := x.use[:len(x.use)-len(" ADDRESS")]
		sub := session.ClientCommand(&cobra.Command{
			Long: x.short + ".\n\nAn entry applies to one network. A plain 0x address is on Ethereum. For another EVM network, put\nits name first, as in base:0x71C7….",
			Use:  x.use, Short: x.short, Args: cli.Args(cobra.ExactArgs(1)),
			Example: "  coffer payout-list " + verb + " eip155:1337:0x71C7656EC7ab88b098defB751B7401B5f6d8976F --yes --json",
		}, true, session.WithClient(func(ctx context.Context, s *session.Session, c *client.Client, a []string) error {
			to, err := cli.AddressOn(ctx, c, a[0], false)
			if err != nil {
				return fmt.Errorf("address %s: %w", typed.Printable(a[0]), err)
			}
			return o.Run(ctx, s, address.Command{Action: x.action, To: to}, nil)
		}))
		o.Flags(sub)
		cmd.AddCommand(sub)
	}
	var o session.AccountRequest
	require := session.ClientCommand(&cobra.Command{
		Use: "require yes|no", Short: "Enforce the payout list now (yes), or stop after the delay (no)",
		Example: "  coffer payout-list require yes\n  coffer payout-list require no --json",
		Args:    cli.Args(cobra.ExactArgs(1)), ValidArgs: []string{"yes", "no"},
	}, true, func(ctx context.Context, s *session.Session, a []string) error {
		if a[0] = strings.ToLower(typed.Clean(a[0])); a[0] != "yes" && a[0] != "no" {
			return cli.Usagef("%q: must be yes or no", a[0])
		}
		return o.Run(ctx, s, address.Command{Action: address.ActionRequirePayoutList, On: a[0] == "yes"}, nil)
	})
	o.Flags(require)
	cmd.AddCommand(require)
	return cmd
}

func newCancelCmd() *cobra.Command {
	var o session.AccountRequest
	cmd := session.ClientCommand(&cobra.Command{
		Use: "cancel [PAYOUT]", Short: "Cancel a queued payout, or invalidate a signed request",
		Long: `With a payout number, cancels that payout. This is possible only while the payout is queued and
no transaction has ever been planned for it.

Without a number, signs a request that only consumes the account's next nonce. A request that you
signed with that nonce but have not submitted can then no longer be executed.`,
		Example: "  coffer cancel 17\n  coffer cancel --yes --json",
		Args:    cli.Args(cobra.MaximumNArgs(1)),
	}, true, func(ctx context.Context, s *session.Session, a []string) error {
		cmd := address.Command{Action: address.ActionCancel}
		if len(a) == 1 {
			n, err := cli.PayoutNumber(a[0])
			if err != nil || n == 0 {
				return cli.Usagef("%q is not a payout number", a[0])
			}
			cmd = address.Command{Action: address.ActionCancelOutflow, Outflow: n}
		}
		return o.Run(ctx, s, cmd, nil)
	})
	o.Flags(cmd)
	return cmd
}

func newRepayFromSupplyCmd() *cobra.Command {
	var o session.AccountRequest
	cmd := session.ClientCommand(&cobra.Command{
		Use: "repay-from-supply AMOUNT|max ASSET", Short: "Repay debt from your supply of the same asset",
		Long: `Repays debt from the account's supply of the same asset. No coins move on a chain, so there is no
fee. The amount max repays as much as your debt and your supply allow.`,
		Example: "  coffer repay-from-supply max usdt.eth\n  coffer repay-from-supply 250.50 usdt.eth --yes --json",
		Args:    cli.Args(cobra.ExactArgs(2)),
	}, true, func(ctx context.Context, s *session.Session, a []string) error {
		wallet, c, err := s.Wallet()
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
			_, account, err := o.Resolve(ctx, s, wallet, c, true)
			if err != nil {
				return err
			}
			if n, err = s.Most(ctx, c, cmd.Action, account, asset); err != nil {
				return err
			}
		}
		if n != typed.Max {
			cmd.Amount = g.Amount(asset.ID, n)
		}
		return o.Run(ctx, s, cmd, nil)
	})
	o.Flags(cmd)
	return cmd
}

func newObjectCmd() *cobra.Command {
	var o session.AccountRequest
	cmd := session.ClientCommand(&cobra.Command{
		Use: "veto HASH", Short: "Vote as a depositor to veto a proposal that has passed",
		Aliases: []string{"object"},
		Long: `Casts your account's vote against a proposal that the members have passed and that is waiting for
its delay to end. Your vote is weighted by the value of your supply minus your debt. The proposal
is vetoed if the votes against it exceed half of that value across all depositors.

You can vote during the first half of the delay. Proposals that change the guardians or pay from a
treasury can always be vetoed. Other proposals can be vetoed only if the cluster has enabled
depositor_veto.

Run coffer votes to list the proposals. The first few digits of HASH are enough.`,
		Example: "  coffer veto 3b1f0c52",
		Args:    cli.Args(cobra.ExactArgs(1)),
	}, true, session.WithClient(func(ctx context.Context, s *session.Session, c *client.Client, a []string) error {
		votes, err := c.Votes(ctx)
		if err != nil {
			return err
		}
		begin := strings.TrimPrefix(strings.ToLower(typed.Clean(a[0])), "0x")
		var found []client.Ballot
		for _, b := range votes.Proposals {
			if begin != "" && strings.HasPrefix(b.Hash, begin) {
				found = append(found, b)
			}
		}
		if len(found) != 1 {
			return cli.Usagef("%q matches %d open proposals, but must match exactly one: run coffer votes to list them", a[0], len(found))
		}
		ask := address.Command{Action: address.ActionObject}
		if err := (*ledger.Hash)(&ask.Proposal).UnmarshalText([]byte(found[0].Hash)); err != nil {
			return err
		}
		return o.Run(ctx, s, ask, nil)
	}))
	o.Flags(cmd)
	return cmd
}
