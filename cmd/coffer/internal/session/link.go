package session

import (
	"context"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/cmd/coffer/internal/cli"
	"github.com/coffer-network/coffer/node/api/client"
)

// theirs returns the account that a command uses if none is named. A wallet that is linked to one account
// may also have opened its own. Queries then use the first account, requests use the wallet's own, and the
// user is told of both.
func (s *Session) theirs(ctx context.Context, c *client.Client, wallet *client.Wallet, by client.Signer, signs bool) (string, error) {
	own := wallet.Pin().AccountOf(by.ID())
	ids, err := c.AccountsOf(ctx, by.ID())
	if err != nil && !signs {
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
	if id != own { // A link cannot be derived, so a dishonest node could name its own account.
		s.hint("the node reports that this wallet is linked to account %s. Send no coins unless you linked it to that account. Pass --account to choose the account yourself", id)
	}
	if len(ids) > 1 {
		others := slices.DeleteFunc(slices.Clone(ids), func(x string) bool { return x == id })
		s.hint("this wallet controls several accounts. Using %s. To select another, pass --account %s", id, strings.Join(others, " or --account "))
	}
	return id, nil
}

// AccountNamed resolves an account ID, or the address of a wallet that controls an account.
func (s *Session) AccountNamed(ctx context.Context, c *client.Client, text string) (string, error) {
	id, why := client.AccountID(text)
	if why == nil {
		return id, nil
	}
	f, err := c.Search(ctx, text)
	if err == nil && len(f.Finds) == 1 && f.Finds[0].Kind == "wallet" {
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
