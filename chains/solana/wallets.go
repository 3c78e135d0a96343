package solana

import (
	"context"
	"fmt"

	"github.com/gagliardetto/solana-go"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/endpoint"
)

// Blockhash returns the newest confirmed blockhash, for a transaction that a user's wallet will sign.
// A finalized one would leave the user less time to approve.
func (c *Chain) Blockhash(ctx context.Context) (_ string, failure error) {
	defer endpoint.Contain(&failure)
	if err := c.checkNetwork(ctx); err != nil {
		return "", err
	}
	var latest inContext[struct {
		Blockhash string `json:"blockhash"`
	}]
	if err := c.node.call(ctx, &latest, "getLatestBlockhash", map[string]any{"commitment": "confirmed"}); err != nil {
		return "", err
	}
	if _, err := parseKey(latest.Value.Blockhash); err != nil {
		return "", fmt.Errorf("%w: malformed blockhash %.50q", chains.ErrEndpoint, latest.Value.Blockhash)
	}
	return latest.Value.Blockhash, nil
}

// Balances returns the finalized balance of any address in base units, by the ID of each listed
// asset. Tokens are counted only in the address's associated token accounts.
func (c *Chain) Balances(ctx context.Context, address string) (_ map[string]uint64, failure error) {
	defer endpoint.Contain(&failure)
	owner, err := parseKey(address)
	if err != nil {
		return nil, err
	}
	if err := c.checkNetwork(ctx); err != nil {
		return nil, err
	}
	// Chain.purses would cache the token accounts of every address that a client names.
	var purses []purse
	if c.native != "" {
		purses = append(purses, purse{key: owner, asset: c.native})
	}
	for mint, token := range c.tokens {
		key, err := tokenAccount(owner, mint)
		if err != nil {
			return nil, fmt.Errorf("token account for %s: %w", token.id, err)
		}
		purses = append(purses, purse{key: key, mint: mint, asset: token.id})
	}
	keys := make([]solana.PublicKey, len(purses))
	for i, p := range purses {
		keys[i] = p.key
	}
	accounts, _, err := c.node.accounts(ctx, keys, amountAt, amountBytes, 0)
	if err != nil {
		return nil, err
	}
	balances := make(map[string]uint64, len(purses))
	for i, p := range purses {
		balances[p.asset] = amountOf(accounts[i], p.mint)
	}
	return balances, nil
}
