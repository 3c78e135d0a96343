package session

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/node/api/client"
)

// theirs returns the account that a command uses if none is named. A wallet that is linked to one account
// may also have opened its own. Queries then use the first account, requests use the wallet's own, and the
// user is told of both.
func (s *Session) theirs(ctx context.Context, c *client.Client, wallet *client.Wallet, by client.Signer, signs bool) (string, error) {
	own := wallet.Pin().AccountOf(by.ID())
	var ids []string
	err := s.awaitLink(ctx, c, func(others []*client.Client) (err error) {
		ids, err = c.AccountsOfAddress(ctx, by.ID().String(), others...)
		if signs && slices.Contains(ids, own) {
			return nil
		}
		return err
	})
	if err != nil && (!signs || errors.Is(err, client.ErrLinkUnverified)) {
		return "", err
	}
	if len(ids) == 0 { // If the node is unreachable, the next call reports that.
		s.HintOthers(ctx, c, wallet, by)
		return own, nil
	}
	id := ids[0]
	if signs && slices.Contains(ids, own) {
		id = own
	}
	if id != own { // The proof could be that of a link that has since been removed.
		s.hint("using account %s, to which this wallet was linked. If you have unlinked it, send no coins and use another node", id)
	}
	if len(ids) > 1 {
		others := slices.DeleteFunc(slices.Clone(ids), func(x string) bool { return x == id })
		s.hint("this wallet controls several accounts. Using %s. To select another, pass --account %s", id, strings.Join(others, " or --account "))
	}
	return id, nil
}

// also returns the URLs in --also. Most queries lack the flag.
func (s *Session) also() []string {
	urls, _ := s.Cmd.Flags().GetStringSlice("also")
	return urls
}

// AlsoClients returns the clients of further nodes, which confirm what the selected node says.
func AlsoClients(pin *client.Pin, urls []string) ([]*client.Client, error) {
	var others []*client.Client
	for _, url := range urls {
		other, err := client.New(cli.NodeURL(url), pin)
		if err != nil {
			return nil, cli.Usagef("--also: %w", err)
		}
		other.FilterText()
		others = append(others, other)
	}
	return others, nil
}

// awaitLink calls verify, with the nodes in --also, until a new link is certified or the command times out.
func (s *Session) awaitLink(ctx context.Context, c *client.Client, verify func(others []*client.Client) error) error {
	others, err := AlsoClients(c.Pin(), s.also())
	if err != nil {
		return err
	}
	err = verify(others)
	if errors.Is(err, client.ErrLinkPending) {
		s.Warn("Waiting for the cluster to certify this wallet's link.")
	}
	for errors.Is(err, client.ErrLinkPending) && ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
			if next := verify(others); next == nil || errors.Is(next, client.ErrLinkUnverified) && ctx.Err() == nil {
				err = next
			}
		}
	}
	if errors.Is(err, client.ErrLinkUnverified) {
		return fmt.Errorf("%w. Try again, use another node, or name the account by the ID from your own records (--account ID)", err)
	}
	return err
}

// VerifyWallets verifies the results of a search that attribute an account to a wallet. A client without a pin gets
// that of the wallet file. If there is none for the node's cluster, the user is warned instead.
func (s *Session) VerifyWallets(ctx context.Context, c *client.Client, query string, finds []client.Find) error {
	for _, f := range finds {
		if f.Kind != "wallet" {
			continue
		}
		if c = s.pinnedIfPossible(ctx, c); c.Pin() == nil {
			s.Warn("This cluster is not pinned, so only the node says that the account is this wallet's. Send no coins on that basis.")
			return nil
		}
		if err := s.awaitLink(ctx, c, func(others []*client.Client) error { return c.VerifyLink(ctx, query, f, others...) }); err != nil {
			return err
		}
	}
	return nil
}

func (s *Session) pinnedIfPossible(ctx context.Context, c *client.Client) *client.Client {
	if c.Pin() != nil {
		return c
	}
	_, pinned, err := s.Wallet()
	if err == nil {
		_, err = pinned.Cluster(ctx)
	}
	if err != nil {
		return c
	}
	return pinned
}

// AccountNamed resolves an account ID, or the address of a wallet that controls an account.
func (s *Session) AccountNamed(ctx context.Context, c *client.Client, text string) (string, error) {
	id, why := client.AccountID(text)
	if why == nil {
		return id, nil
	}
	f, err := c.Search(ctx, text)
	if err == nil && len(f.Finds) == 1 && f.Finds[0].Kind == "wallet" {
		if err := s.VerifyWallets(ctx, c, text, f.Finds); err != nil {
			return "", err
		}
		return f.Finds[0].Account, nil
	}
	if err == nil && (len(f.Finds) == 0 || IsLoan(f.Finds[0])) {
		if loans, _ := c.LoansOf(ctx, text); len(loans) > 0 {
			why = ErrOnlyLoans
		} else if loans, _ := c.EscrowsOf(ctx, text); len(loans) > 0 {
			why = ErrOnlyLoans
		}
	}
	return "", cli.UsageError(why)
}
