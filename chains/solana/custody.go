package solana

import (
	"context"
	"fmt"
	"slices"

	"github.com/gagliardetto/solana-go"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// Custody implements chains.Chain. No question to a node names a past balance, so it is what the
// newest transaction up to the block left at each account (spec: outflows §8.5).
func (c *Chain) Custody(ctx context.Context, v chains.View, cur chains.Cursor, ask chains.Ask) (chains.Held, error) {
	h, err := c.custody(ctx, v, cur, ask)
	if err != nil {
		return chains.Held{}, fmt.Errorf("custody of %s on %s at %d: %w", ask.Asset, c.name, ask.Height, err)
	}
	return h, nil
}

func (c *Chain) custody(ctx context.Context, v chains.View, cur chains.Cursor, ask chains.Ask) (h chains.Held, err error) {
	s, err := c.load(cur)
	if err != nil {
		return h, err
	}
	i := slices.IndexFunc(s.Blocks, func(b spot) bool { return b.Height >= ask.Height })
	if i < 0 || ask.Height+window < s.head().Height {
		return h, fmt.Errorf("%w: the latest block read is %d", chains.ErrNoBalance, s.head().Height)
	}
	at, err := c.node.below(ctx, s.Blocks[i], ask.Height)
	if err != nil {
		return h, err
	}
	h.Block = at.Hash
	owners := slices.Concat(v.Vaults, ask.At)
	slices.Sort(owners)
	var mine []purse
	for _, a := range slices.Compact(owners) {
		owner, err := parseKey(a)
		if err != nil {
			return h, fmt.Errorf("owner: %w", err)
		}
		all := c.purses(owner)
		j := slices.IndexFunc(all, func(p purse) bool { return p.asset == ask.Asset })
		if j < 0 {
			return h, fmt.Errorf("%w: unknown asset", chains.ErrNoBalance)
		}
		mine = append(mine, all[j])
	}
	keys := make([]solana.PublicKey, len(mine))
	for i, p := range mine {
		keys[i] = p.key
	}
	now, _, err := c.node.accounts(ctx, keys, amountAt, amountBytes, s.head().Slot)
	if err != nil {
		return h, err
	}
	var sum fixed.Calc
	for i, p := range mine {
		units := amountOf(now[i], p.mint)
		if !s.still(p.key, units, at) {
			if units, err = c.balance(ctx, s, p, at); err != nil {
				return h, err
			}
		}
		amount, owner := fixed.New(units), p.owner.String()
		h.Amount = sum.Add(h.Amount, amount)
		if !slices.Contains(v.Vaults, owner) {
			h.Waiting = sum.Add(h.Waiting, amount)
		} else if owner == ask.Apart {
			h.Apart = sum.Add(h.Apart, amount)
		}
	}
	if err := sum.Err(); err != nil {
		return h, fmt.Errorf("%w: %w", chains.ErrEndpoint, err)
	}
	return h, nil
}

// still reports whether an amount of now is that of the block: the follower met it before, and
// no other since.
func (s *state) still(key solana.PublicKey, amount uint64, at spot) bool {
	i, there := slices.BinarySearchFunc(s.Held, key, compareHeld)
	if !there {
		return amount == 0
	}
	h := s.Held[i]
	return h.Amount == amount && !h.Look && h.Slot <= at.Slot
}

// balance is what a purse had after a block.
func (c *Chain) balance(ctx context.Context, s *state, p purse, at spot) (uint64, error) {
	before := ""
	for range maxPages {
		page, err := c.node.history(ctx, p.key, before, s.head().Slot)
		if err != nil {
			return 0, err
		}
		i := slices.IndexFunc(page, func(m mention) bool { return m.Slot <= at.Slot })
		if i >= 0 {
			t, err := c.node.transaction(ctx, page[i].ID)
			if err != nil {
				return 0, err
			}
			_, after := t.change(p.key, p.mint)
			return after, nil
		}
		if len(page) < historyAtOnce {
			return 0, nil
		}
		before = page[len(page)-1].ID
	}
	return 0, fmt.Errorf("%w: %s is in too many transactions", chains.ErrNoBalance, p.key)
}
