package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
)

var (
	// ErrLinkUnverified means that a node attributes an account to a wallet without proving it. The error does not
	// name the account, which may be a stranger's.
	ErrLinkUnverified = errors.New("the account that the node reports for this wallet cannot be verified")
	// ErrLinkPending accompanies ErrLinkUnverified if the link may be newer than the last certified state.
	ErrLinkPending = errors.New("the cluster has not certified the link, which takes a few seconds")
)

// accountsPerWallet is the number of accounts that a wallet can control: the one it opened and one it was linked to.
const accountsPerWallet = 2

// AccountsOf returns the accounts that a wallet controls: first the one to which it was linked, then the one that it
// opened. It checks each with VerifyLink. If a check fails, it returns the other account with the error.
func (c *Client) AccountsOf(ctx context.Context, wallet address.CAIP10) ([]string, error) {
	return c.AccountsOfAddress(ctx, wallet.String())
}

// AccountsOfAddress is AccountsOf for an address as a user typed it. The other nodes must confirm each link.
func (c *Client) AccountsOfAddress(ctx context.Context, wallet string, others ...*Client) (ids []string, err error) {
	f, err := c.Search(ctx, wallet)
	if err != nil {
		return nil, err
	}
	claims := slices.DeleteFunc(f.Finds, func(x Find) bool { return x.Kind != "wallet" })
	for _, x := range claims[:min(len(claims), accountsPerWallet)] {
		if unverified := c.VerifyLink(ctx, wallet, x, others...); unverified != nil {
			err = unverified
		} else if !slices.Contains(ids, x.Account) {
			ids = append(ids, x.Account)
		}
	}
	return ids, err
}

// VerifyLink checks a result of the kind "wallet" from a search for the address query. The account must be the one
// that the wallet opens, or a certified account proof must list the wallet as its controller. A client without a pin
// takes the cluster's identity from the node. Every error wraps ErrLinkUnverified.
//
// A proof has no date, so a node can replay one for a link that has been removed. To detect that, pass other nodes.
// That the wallet is a current controller must then be Confirmed.
func (c *Client) VerifyLink(ctx context.Context, query string, found Find, others ...*Client) error {
	if err := c.verifyLink(ctx, query, found, others); err != nil {
		return fmt.Errorf("%w: %w", ErrLinkUnverified, err)
	}
	return nil
}

func (c *Client) verifyLink(ctx context.Context, query string, found Find, others []*Client) error {
	wallet, ok := walletNamed(query, found.ID)
	if id, err := AccountID(found.Account); !ok || err != nil || id != found.Account {
		return errors.New("the answer has another wallet or an invalid ID")
	}
	pin, err := c.pinOrFirstUse(ctx)
	if err != nil {
		return err
	}
	// The ID depends on the wallet's chain. A node could invent one, on which nobody can open the account.
	knownChain := query == found.ID || slices.Contains(slices.Collect(maps.Values(pin.Chains)), wallet.Chain())
	if knownChain && found.Account == pin.AccountOf(wallet) {
		return nil
	}
	if pin.isLoanOf(wallet, found.Account) {
		return errors.New("it is one of the wallet's loans")
	}
	_, _, err = Confirmed(ctx, append([]*Client{c}, others...), found.Account, func(ctx context.Context, node *Client) (bool, error) {
		if _, err := node.Cluster(ctx); err != nil { // A node of another cluster would never certify the link.
			return false, err
		}
		a, err := node.Account(ctx, found.Account)
		if err != nil {
			return false, withoutDetail(err)
		}
		if !slices.Contains(a.Controllers, found.ID) {
			return false, fmt.Errorf("node %s does not list the wallet among its controllers", node.name)
		}
		return true, nil
	})
	if err != nil {
		return err
	}
	switch proof, err := c.verifiedProof(ctx, pin, found.Account); {
	case IsCode(err, "UNKNOWN_PROOF"), IsCode(err, "UNKNOWN_CERTIFICATE"), err == nil && !slices.Contains(proof.row.Wallets, found.ID):
		return ErrLinkPending
	case err == nil, errors.Is(err, errInvalidProof):
		return err
	default:
		return withoutDetail(err)
	}
}

// verifyAccountOf checks an account that a node returned for a wallet's address in place of an ID.
func (c *Client) verifyAccountOf(ctx context.Context, query string, a *Account) error {
	for _, controller := range a.Controllers {
		if _, ok := walletNamed(query, controller); ok {
			return c.VerifyLink(ctx, query, Find{ID: controller, Account: a.ID})
		}
	}
	return ErrLinkUnverified
}

// walletNamed parses a CAIP-10 address from a node, and reports whether the user's query can mean it.
func walletNamed(query, caip10 string) (address.CAIP10, bool) {
	wallet, err := address.ParseCAIP10(caip10)
	return wallet, err == nil && slices.Contains(typed.Addresses(typed.Reference(query), wallet.Chain()), wallet)
}

func (c *Client) pinOrFirstUse(ctx context.Context) (*Pin, error) {
	if pin := c.Pin(); pin != nil {
		return pin, nil
	}
	cl, err := c.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	return NewPin(cl)
}

// isLoanOf reports whether an account is a simple or escrow loan that the wallet signed. Its proof lists the wallet
// too, but the loan's terms decide what happens to a deposit.
func (p *Pin) isLoanOf(wallet address.CAIP10, account string) bool {
	id, _ := ParseAccount(account)
	for nonce := range uint64(maxLoanNonce) {
		if id == address.LoanID(p.Cluster, wallet, nonce) || id == address.EscrowID(p.Cluster, wallet, nonce) {
			return true
		}
	}
	return false
}

// withoutDetail replaces an error that could name the unverified account.
func withoutDetail(err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return context.DeadlineExceeded
	}
	return errors.New("a node did not return the account or its proof")
}
