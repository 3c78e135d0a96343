package solana

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/gagliardetto/solana-go"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// maxUnrecorded limits how many transactions are read in search of one that records a token balance.
// Anyone can name a token account in transactions that do not.
const maxUnrecorded = 256

// Custody implements chains.Chain. No call returns a past balance, so it starts from the present
// balances and undoes the transactions above the block (spec: outflows §8.5). It needs no history
// below the block, and returns ErrNoBalance if the history above it is incomplete.
func (c *Chain) Custody(ctx context.Context, v chains.View, cur chains.Cursor, ask chains.Ask) (chains.Held, error) {
	h, err := c.custody(ctx, v, cur, ask)
	if errors.Is(err, errPruned) || refusedWith(err, codeCleanedUp) {
		err = fmt.Errorf("%w: %w", chains.ErrNoBalance, err)
	}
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
	units, err := c.balances(ctx, v, s, mine, at)
	if err != nil {
		return h, err
	}
	var sum fixed.Calc
	for i, p := range mine {
		amount, owner := fixed.New(units[i]), p.owner.String()
		h.Amount = sum.Add(h.Amount, amount)
		if ask.Waits(v, owner) {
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

// balances returns what each purse held after a block.
func (c *Chain) balances(ctx context.Context, v chains.View, s *state, purses []purse, at spot) ([]uint64, error) {
	keys := make([]solana.PublicKey, len(purses))
	for i, p := range purses {
		keys[i] = p.key
	}
	now, _, slot, err := c.node.accountsBetween(ctx, keys, amountAt, amountBytes, s.head().Slot)
	if err != nil {
		return nil, err
	}
	units := make([]uint64, len(purses))
	var changed []int
	for i, p := range purses {
		if units[i] = amountOf(now[i], p.mint); spending(v, p.owner.String()) || !s.still(p.key, units[i], at) {
			changed = append(changed, i)
		}
	}
	if len(changed) == 0 {
		return units, nil
	}
	// A node writes its history later than its state, and serves a block only once it has done so.
	newest, err := c.node.block(ctx, slot)
	if err != nil {
		return nil, err
	}
	for _, i := range changed {
		if units[i], err = c.undo(ctx, purses[i], units[i], at, newest); err != nil {
			return nil, err
		}
	}
	// This comes last, because the node may have pruned while the histories were read.
	return units, c.node.hasBlocks(ctx, at, newest)
}

// spending reports whether an open batch takes coins from an address. Its balance may then have
// risen and fallen back without the follower noticing.
func spending(v chains.View, address string) bool {
	return slices.ContainsFunc(v.Anchors, func(a chains.Anchor) bool {
		return slices.ContainsFunc(a.Attempts, func(t ledger.Attempt) bool {
			return t.Numbered != nil && (t.Numbered.Owner.Address == address || t.Numbered.Payer.Address == address)
		})
	})
}

// still reports whether the current amount was also the balance at a block: the follower recorded it by then
// and has seen no change since. It returns false for an account that the follower has not seen.
func (s *state) still(key solana.PublicKey, amount uint64, at spot) bool {
	h, known := s.held(key)
	return known && h.Amount == amount && !h.Look && h.Slot <= at.Slot
}

// undo returns what a purse held after the block at, given its present amount. Undoing every later
// transaction leads to the balance that the oldest of them found, so only that one is read.
func (c *Chain) undo(ctx context.Context, p purse, present uint64, at, newest spot) (uint64, error) {
	later, previous, err := c.historyAbove(ctx, p.key, at, newest)
	if err != nil {
		return 0, err
	}
	read := 0
	for _, m := range slices.Backward(later) {
		if m.failed() && !p.mint.IsZero() {
			continue // it paid its fee and moved no tokens
		}
		if read++; read > maxUnrecorded {
			return 0, fmt.Errorf("%w: %s is in too many transactions", chains.ErrNoBalance, p.key)
		}
		t, err := c.node.transaction(ctx, m.ID)
		if err != nil {
			return 0, err
		}
		if t.records(p.key, p.mint) {
			before, _ := t.change(p.key, p.mint)
			return before, nil
		}
	}
	if previous == "" {
		return present, nil
	}
	// Nothing has changed the balance since the block, unless the history lags behind the state.
	t, err := c.node.transaction(ctx, previous)
	if err != nil {
		return 0, err
	}
	if _, after := t.change(p.key, p.mint); t.records(p.key, p.mint) && after != present {
		return 0, fmt.Errorf("%w: the history of %s does not explain its balance yet", chains.ErrNoBalance, p.key)
	}
	return present, nil
}

// historyAbove returns the transactions above a block that name an account, newest first, and the
// ID of the one before them if the node still has it.
func (c *Chain) historyAbove(ctx context.Context, key solana.PublicKey, at, newest spot) (later []mention, previous string, err error) {
	before := ""
	for range maxPages {
		page, err := c.node.history(ctx, key, before, at.Slot, newest.Slot)
		if err != nil {
			return nil, "", err
		}
		if i := slices.IndexFunc(page, func(m mention) bool { return m.Slot <= at.Slot }); i >= 0 {
			return append(later, page[:i]...), page[i].ID, nil
		}
		if later = append(later, page...); len(page) < historyAtOnce {
			return later, "", nil
		}
		before = page[len(page)-1].ID
	}
	return nil, "", fmt.Errorf("%w: %s is in too many transactions", chains.ErrNoBalance, key)
}
