package client

import (
	"context"
	"encoding/hex"
	"net/url"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
)

// maxLoanNonce is the number of nonces among which a node looks for a wallet's loans.
const maxLoanNonce = 8192

// LoansOf returns the account IDs of the simple loans that a wallet signed, in the order of their
// nonces. Finished loans are included until the ledger prunes them. The wallet is a plain or
// CAIP-10 address; any other text has no loans.
//
// Every ID is derived here from the cluster's name and the wallet, so a node can omit a loan but
// cannot name another wallet's. The cluster's name is the pinned one if the client has a pin.
func (c *Client) LoansOf(ctx context.Context, wallet string) (ids []string, err error) {
	return c.ofWallet(ctx, wallet, c.loansOf)
}

// EscrowsOf is LoansOf for escrow loans.
func (c *Client) EscrowsOf(ctx context.Context, wallet string) (ids []string, err error) {
	return c.ofWallet(ctx, wallet, c.escrowsOf)
}

func (c *Client) ofWallet(ctx context.Context, wallet string, find func(context.Context, address.CAIP10) ([]string, error)) (ids []string, err error) {
	g, err := c.Grammar(ctx)
	if err != nil {
		return nil, err
	}
	for _, signer := range typed.Addresses(wallet, slices.Concat(g.Chains, g.Wallets)...) {
		if !signer.CanSign() {
			continue
		}
		own, err := find(ctx, signer)
		if err != nil {
			return nil, err
		}
		ids = append(ids, own...)
	}
	return ids, nil
}

func (c *Client) loansOf(ctx context.Context, signer address.CAIP10) (ids []string, err error) {
	listed, err := get[WalletAccounts](ctx, c, "/v1/wallets/"+url.PathEscape(signer.String()))
	if err != nil || len(listed.Loans) == 0 {
		return nil, err
	}
	cl, err := c.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	return derivedIDs(listed.Loans, func(nonce uint64) [16]byte { return address.LoanID(cl.Cluster, signer, nonce) }), nil
}

func (c *Client) escrowsOf(ctx context.Context, signer address.CAIP10) ([]string, error) {
	listed, err := get[WalletAccounts](ctx, c, "/v1/wallets/"+url.PathEscape(signer.String()))
	if err != nil || len(listed.Escrows) == 0 {
		return nil, err
	}
	cl, err := c.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	return derivedIDs(listed.Escrows, func(nonce uint64) [16]byte { return address.EscrowID(cl.Cluster, signer, nonce) }), nil
}

// derivedIDs returns those of the listed IDs that a nonce gives, in the order of the nonces.
func derivedIDs(listed []string, derive func(nonce uint64) [16]byte) (ids []string) {
	unchecked := map[string]bool{}
	for _, id := range listed {
		unchecked[id] = true
	}
	for nonce := uint64(0); nonce < maxLoanNonce && len(unchecked) > 0; nonce++ {
		raw := derive(nonce)
		if id := hex.EncodeToString(raw[:]); unchecked[id] {
			ids = append(ids, id)
			delete(unchecked, id)
		}
	}
	return ids
}

// HasDebt reports whether the account owes any asset.
func (a *Account) HasDebt() bool {
	return slices.ContainsFunc(a.Health.Positions, func(p Position) bool { return nonzero(p.Owed) })
}

// InUse reports whether the account waits for a simple loan's collateral, or has debt, supply,
// suspended coins or a payout in progress. A simple loan is open while its account is in use. An escrow
// loan is in use until it has ended, its coins have left, and nothing is worth a claim.
func (a *Account) InUse() bool {
	return a.Loan != nil && a.Loan.Phase == "WAITING" && a.Loan.Status != "expired" || a.Outflows > 0 || a.HasDebt() ||
		a.Escrow != nil && (a.Escrow.Open() || nonzero(a.Escrow.Balance)) ||
		slices.ContainsFunc(a.Health.Positions, func(p Position) bool {
			return nonzero(p.Supplied) && !a.returned(p.Pool) || p.Suspense != nil && nonzero(p.Suspense.Amount) && (a.Escrow == nil || !p.Suspense.TooSmall)
		})
}

// returned reports whether the automatic return of an asset is complete, so that what remains is
// not worth the fee of a payout. Nearly every repayment leaves such a remainder.
func (a *Account) returned(pool string) bool {
	if a.Loan == nil || a.Loan.AutoReturn == nil {
		return false
	}
	return slices.ContainsFunc([]*Return{&a.Loan.AutoReturn.Collateral, a.Loan.AutoReturn.Overpayment}, func(r *Return) bool {
		return r != nil && r.Pool == pool && r.State == ReturnComplete
	})
}

func nonzero(units string) bool { return strings.Trim(units, "0") != "" }
