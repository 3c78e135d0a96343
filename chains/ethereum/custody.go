package ethereum

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/endpoint"
	"github.com/coffer-network/coffer/chains/internal/erc20"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// custodyBatch bounds the questions of one request: nodes refuse more than a
// thousand, some more than a hundred.
const custodyBatch = 100

// Custody implements chains.Chain: balances of the vaults and of the deposit
// addresses that the question lists, at the block's hash, which is one of the
// follower's own. A node without that block in its best chain refuses.
func (c *Chain) Custody(ctx context.Context, v chains.View, cur chains.Cursor, ask chains.Ask) (_ chains.Held, failure error) {
	defer endpoint.Contain(&failure)
	h, err := c.custody(ctx, v, cur, ask)
	if err != nil {
		return chains.Held{}, fmt.Errorf("custody of %s on %s at %d: %w", ask.Asset, c.name, ask.Height, err)
	}
	return h, nil
}

func (c *Chain) custody(ctx context.Context, v chains.View, cur chains.Cursor, ask chains.Ask) (h chains.Held, err error) {
	token, listed := "", ask.Asset == c.native
	for contract, id := range c.tokens {
		if id == ask.Asset {
			token, listed = contract, true
		}
	}
	if !listed {
		return h, fmt.Errorf("%w: unknown asset", chains.ErrNoBalance)
	}
	if h.Block, err = c.custodyBlock(ctx, cur, ask.Height); err != nil {
		return h, err
	}
	owners := append(slices.Clone(v.Vaults), ask.At...)
	slices.Sort(owners)
	owners = slices.Compact(owners)
	var amounts []fixed.Int
	if c.rollup != nil {
		amounts, err = c.rollup.holdings(ctx, token, owners, h.Block)
	} else {
		amounts, err = c.readEach(ctx, token, owners, map[string]any{"blockHash": h.Block, "requireCanonical": true})
	}
	if asRPC(err) {
		return h, fmt.Errorf("%w: %.300s", chains.ErrNoBalance, err)
	} else if err != nil {
		return h, err
	}
	var sum fixed.Calc
	for i, owner := range owners {
		h.Amount = sum.Add(h.Amount, amounts[i])
		if ask.Waits(v, owner) {
			h.Waiting = sum.Add(h.Waiting, amounts[i])
		} else if owner == ask.Apart {
			h.Apart = sum.Add(h.Apart, amounts[i])
		}
	}
	if err := sum.Err(); err != nil {
		return h, fmt.Errorf("%w: %w", chains.ErrEndpoint, err)
	}
	return h, nil
}

// custodyBlock returns the hash of the follower's block at a height.
func (c *Chain) custodyBlock(ctx context.Context, cur chains.Cursor, height uint64) (string, error) {
	if c.rollup != nil {
		s, err := c.rollup.load(cur)
		if err != nil {
			return "", err
		}
		return c.rollup.blockOnBranch(ctx, s, height)
	}
	s, err := follow.Load(cur, c.param.CAIP2, c.param.Start)
	if err != nil {
		return "", err
	}
	return s.Asked(height)
}

// readEach reads the balances of a token, or of the native coin if token is empty, with one call for each owner.
func (c *Chain) readEach(ctx context.Context, token string, owners []string, at any) (amounts []fixed.Int, err error) {
	for group := range slices.Chunk(owners, custodyBatch) {
		answers := make([]hexutil.Bytes, len(group))
		wei := make([]hexutil.Big, len(group))
		batch := make([]rpc.BatchElem, len(group))
		for i, owner := range group {
			batch[i] = rpc.BatchElem{Method: "eth_getBalance", Args: []any{owner, at}, Result: &wei[i]}
			if token != "" {
				word, err := erc20.AddressWord(owner)
				if err != nil {
					return nil, fmt.Errorf("owner: %w", err)
				}
				data := erc20.BalanceOf + strings.TrimPrefix(word, "0x")
				batch[i] = rpc.BatchElem{Method: "eth_call", Args: []any{map[string]string{"to": token, "data": data}, at}, Result: &answers[i]}
			}
		}
		if err := c.rpc.ask(ctx, &c.state, batch); err != nil {
			return nil, err
		}
		for i, owner := range group {
			if err := batch[i].Error; asRPC(err) {
				return nil, fmt.Errorf("the chain node returned an error for %s: %w", owner, err)
			} else if err != nil {
				return nil, transport(err)
			}
			amount, fits := fixed.Int{}, true
			if token == "" {
				amount, err = fixed.FromBytes(wei[i].ToInt().Bytes())
				fits = err == nil
			} else if amount, fits = erc20.ParseAmount(answers[i]); len(answers[i]) != 32 {
				fits = false
			}
			if !fits {
				return nil, fmt.Errorf("%w: balance of %s is 0x%s", chains.ErrEndpoint, owner, hex.EncodeToString(answers[i][:min(len(answers[i]), 32)]))
			}
			amounts = append(amounts, amount)
		}
	}
	return amounts, nil
}
