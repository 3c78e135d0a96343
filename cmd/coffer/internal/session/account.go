package session

import (
	"context"
	"errors"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/spf13/cobra"
)

// Who holds the flags that select the signing key and the account.
type Who struct {
	With, Account string
	Listed        bool // Select has taken Account from a node's list of loans.
}

// Usage texts of flags that several commands define.
const (
	WithUsage = "wallet key to use: btc (P2WPKH), p2tr, eth, eip712 (the eth key, signing typed data), sol or icp"
	YesUsage  = "sign without asking for confirmation"
)

// Flags adds the flags that select the wallet and the account of a query.
func (w *Who) Flags(cmd *cobra.Command) {
	w.KeyFlags(cmd)
	SignerFlags(cmd, false)
}

// SigningFlags is Flags for a command that signs a request.
func (w *Who) SigningFlags(cmd *cobra.Command) {
	w.KeyFlags(cmd)
	SignerFlags(cmd, true)
	AlsoFlag(cmd)
}

// AlsoFlag adds the flag that names further nodes to a command that signs a request.
func AlsoFlag(cmd *cobra.Command) {
	cmd.Flags().StringSlice("also", nil, "URLs of other operators' nodes that confirm what became of an earlier request")
}

// KeyFlags adds only --with and --account, for a command that needs a wallet file.
func (w *Who) KeyFlags(cmd *cobra.Command) {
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
	return w.look(ctx, s, false)
}

// Depositor returns a client and the account that deposits go to, which is the one that requests use.
func (w *Who) Depositor(ctx context.Context, s *Session) (*client.Client, string, error) {
	return w.look(ctx, s, true)
}

func (w *Who) look(ctx context.Context, s *Session, directsCoins bool) (*client.Client, string, error) {
	wallet, c, err := s.Wallet()
	if err != nil {
		return nil, "", err
	}
	_, id, err := w.Resolve(ctx, s, wallet, c, directsCoins)
	if errors.Is(err, client.ErrNoSigner) && w.Account != "" {
		id, err = s.AccountNamed(ctx, c, w.Account)
	}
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

// Flags adds the signing flags and --yes to cmd.
func (o *AccountRequest) Flags(cmd *cobra.Command) {
	o.SigningFlags(cmd)
	cmd.Flags().BoolVar(&o.Yes, "yes", false, YesUsage)
}

// Run shows, signs and submits one request. If co is not nil, it returns a second key that also signs.
func (o *AccountRequest) Run(ctx context.Context, s *Session, cmd address.Command, co func(*client.Wallet, *client.Client) (client.Signer, error)) error {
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
		if second, err = co(wallet, c); err != nil {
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

// OpenAccount opens the signer's account, or returns the one that it has. As after Send, a caller must use
// StartTimeout for later calls.
func (s *Session) OpenAccount(ctx context.Context, c *client.Client, signer client.Signer) (*client.Account, error) {
	if !isOutside(signer) {
		return c.Open(ctx, signer)
	}
	id := c.Pin().AccountOf(signer.ID())
	if a, err := c.Account(ctx, id); err == nil && len(a.Controllers) > 0 || err != nil && !client.IsCode(err, "UNKNOWN_ACCOUNT") {
		return a, err
	}
	action, err := c.Prepare(ctx, address.Command{Action: address.ActionOpenAccount, Signer: signer.ID()})
	if err != nil {
		return nil, err
	}
	if _, err := s.Send(ctx, c, signer, nil, action, nil, true); err != nil && !client.IsCode(err, "ACCOUNT_EXISTS") {
		return nil, err
	}
	ctx, cancel := s.StartTimeout()
	defer cancel()
	return c.Account(ctx, id)
}

// HintOthers names the account of another key in the wallet file, for a key that has none. The user might
// otherwise open a second account and find it empty.
func (s *Session) HintOthers(ctx context.Context, c *client.Client, wallet *client.Wallet, by client.Signer) {
	if with, id := OtherAccount(ctx, c, wallet, by); id != "" {
		s.hint("the selected key has no account, but this wallet's %s key controls account %s. Pass --with %s to use that account, or run coffer account link to let both keys control it", with, id, with)
	}
}

// OtherAccount returns another key in the wallet file that controls an account, with that account's ID.
func OtherAccount(ctx context.Context, c *client.Client, wallet *client.Wallet, by client.Signer) (with, id string) {
	for _, with := range client.SignerNames() {
		other, err := wallet.Signer(with)
		if err != nil || other.ID() == by.ID() {
			continue
		}
		if ids, err := c.AccountsOf(ctx, other.ID()); err == nil && len(ids) > 0 {
			return with, ids[0]
		}
	}
	return "", ""
}
