package session

import (
	"context"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

// Who holds the flags that select the signing key and the account.
type Who struct{ With, Account string }

// Usage texts of flags that several commands define.
const (
	WithUsage = "wallet key to use: btc (P2WPKH), p2tr, eth, eip712 (the eth key, signing typed data), sol or icp"
	YesUsage  = "sign without asking for confirmation"
)

// Flags adds --with and --account to cmd.
func (w *Who) Flags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&w.With, "with", "btc", WithUsage)
	cmd.Flags().StringVar(&w.Account, "account", "", "account ID, or the address of a wallet that controls the account (default: the account of the selected key)")
}

// Signer returns a client, the selected key, and the account for which it signs.
func (w *Who) Signer(ctx context.Context, s *Session) (*client.Client, client.Signer, string, error) {
	wallet, c, err := s.Wallet()
	if err != nil {
		return nil, nil, "", err
	}
	signer, id, err := w.Resolve(ctx, s, wallet, c, true)
	return c, signer, id, err
}

// Look returns a client and the account that a query shows.
func (w *Who) Look(ctx context.Context, s *Session) (*client.Client, string, error) {
	wallet, c, err := s.Wallet()
	if err != nil {
		return nil, "", err
	}
	_, id, err := w.Resolve(ctx, s, wallet, c, false)
	return c, id, err
}

// Resolve returns the selected key and account. signs indicates that the command signs a request or
// directs coins, for which the key's own account is preferred to one that it is linked to.
func (w *Who) Resolve(ctx context.Context, s *Session, wallet *client.Wallet, c *client.Client, signs bool) (client.Signer, string, error) {
	signer, err := wallet.Signer(w.With)
	if err != nil {
		return nil, "", cli.UsageError(err)
	}
	if w.Account == "" {
		id, err := s.theirs(ctx, c, wallet, signer, signs)
		return signer, id, err
	}
	id, err := s.AccountNamed(ctx, c, w.Account)
	return signer, id, err
}

// AccountRequest holds the flags of a signed request that makes no payout.
type AccountRequest struct {
	Who
	Yes bool
}

// Flags adds --with, --account and --yes to cmd.
func (o *AccountRequest) Flags(cmd *cobra.Command) {
	o.Who.Flags(cmd)
	cmd.Flags().BoolVar(&o.Yes, "yes", false, YesUsage)
}

// Run shows, signs and submits one request. If co is not nil, it returns a second key that also signs.
func (o *AccountRequest) Run(ctx context.Context, s *Session, cmd address.Command, co func(*client.Wallet) (client.Signer, error)) error {
	wallet, c, err := s.Wallet()
	if err != nil {
		return err
	}
	signer, account, err := o.Resolve(ctx, s, wallet, c, true)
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
	r, err := s.Send(ctx, c, signer, second, action, nil, o.Yes)
	if err != nil {
		return cli.Pending(err)
	}
	return s.ShowRequest(r)
}

// HintOthers names the account of another key in the wallet file, for a key that has none. The user might
// otherwise open a second account and find it empty.
func (s *Session) HintOthers(ctx context.Context, c *client.Client, wallet *client.Wallet, by client.Signer) {
	for _, with := range client.SignerNames() {
		other, err := wallet.Signer(with)
		if err != nil || other.ID() == by.ID() {
			continue
		}
		if ids, err := c.AccountsOf(ctx, other.ID()); err == nil && len(ids) > 0 {
			s.hint("the selected key has no account, but this wallet's %s key controls account %s. Pass --with %s to use that account, or run coffer account link to let both keys control it", with, ids[0], with)
			return
		}
	}
}
