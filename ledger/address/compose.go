package address

import "fmt"

// lifetimeSeconds of a composed request: half of what the ledger allows, so that a
// ledger time read a little late is still good (spec: requests §4.1).
const lifetimeSeconds = 5 * 60

// maxLoans bounds the search for a loan without an account.
const maxLoans = 10_000

// Now is what the end of a request is made from: the cluster as of this moment.
type Now struct {
	Cluster string
	Seconds int64 // ledger time, Unix
	After   int64 // what expires by then is refused; 0: nothing is
	// Nonce is the next one of an account; exists: there is such an account.
	Nonce func(account [16]byte) (next uint64, exists bool, err error)
}

// Compose completes c and writes its text, as Render does: an error is one of now.Nonce,
// and Parse says whether the text is a request.
//
// No Account is the one that the Signer opens, no Expires five minutes from now. Open loan
// names the first of the Signer's loans, from c.Nonce on, that has no account: nonces that
// count up from 0 let a wallet find its loans again from nothing.
func (g *Grammar) Compose(c *Command, now Now) (string, error) {
	c.Cluster = now.Cluster
	if c.Expires == 0 {
		c.Expires = max(now.Seconds+lifetimeSeconds, now.After+1)
	}
	if c.Action == ActionOpenLoan {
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
	for range maxLoans {
		c.Account = LoanID(c.Cluster, c.Signer, c.Nonce)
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
