package address

import "fmt"

// lifetimeSeconds is the life of a composed request. It is half of what the ledger allows, which
// tolerates a slightly outdated ledger time (spec: requests §4.1).
const lifetimeSeconds = 5 * 60

// maxLoans bounds the search for a loan without an account.
const maxLoans = 10_000

// Now is the current state of the cluster that Compose needs to complete a request.
type Now struct {
	Cluster string
	Seconds int64 // ledger time, Unix
	After   int64 // requests that expire by this time are rejected; 0 if none are
	// Nonce returns an account's next nonce, and whether the account exists.
	Nonce func(account [16]byte) (next uint64, exists bool, err error)
}

// Compose completes c and renders its text. It fails if now.Nonce does or the signer has too many
// loans, and leaves validation to Parse.
//
// Account defaults to the one that the Signer opens, and Expires to five minutes from now. Open loan and
// Open escrow use the first nonce from c.Nonce on whose loan has no account yet. Because these count up
// from 0, a wallet can find its loans again without any records.
func (g *Grammar) Compose(c *Command, now Now) (string, error) {
	c.Cluster = now.Cluster
	if c.Expires == 0 {
		c.Expires = max(now.Seconds+lifetimeSeconds, now.After+1)
	}
	if c.Action == ActionOpenLoan || c.Action == ActionOpenEscrow {
		return g.composeLoan(c, now)
	}
	if c.Account == ([16]byte{}) {
		c.Account = AccountID(c.Cluster, c.Signer)
	}
	if c.Action != ActionOpenAccount {
		var err error
		if c.Nonce, _, err = now.Nonce(c.Account); err != nil {
			return "", err
		}
	}
	return g.Render(c), nil
}

func (g *Grammar) composeLoan(c *Command, now Now) (string, error) {
	if c.Unsigned {
		c.Account = UnsignedLoanID(c)
		return g.Render(c), nil
	}
	for range maxLoans {
		if c.Account = LoanID(c.Cluster, c.Signer, c.Nonce); c.Action == ActionOpenEscrow {
			c.Account = EscrowID(c.Cluster, c.Signer, c.Nonce)
		}
		_, exists, err := now.Nonce(c.Account)
		if err != nil {
			return "", err
		}
		if !exists {
			return g.Render(c), nil
		}
		c.Nonce++
	}
	return "", fmt.Errorf("%s has already opened %d loans: specify another nonce", c.Signer, maxLoans)
}
