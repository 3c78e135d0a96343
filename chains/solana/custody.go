package solana

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/gagliardetto/solana-go"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/endpoint"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// maxUnrecorded limits how many transactions are read in search of one that records a token balance.
// Anyone can name a token account in transactions that do not.
const maxUnrecorded = 256

// The limits are lower if an approximate balance will do, because a flood would otherwise delay every step.
const fewUnrecorded, fewPages = 8, 2

// errCrowded means that too many transactions have named an account since a block to find its balance there.
var errCrowded = fmt.Errorf("%w: the account is in too many transactions", chains.ErrNoBalance)

// Custody implements chains.Chain. No call returns a past balance, so it starts from the present
// balances and undoes the transactions above the block (spec: outflows §8.5). It needs no history
// below the block, and returns ErrNoBalance if the history above it is incomplete.
func (c *Chain) Custody(ctx context.Context, v chains.View, cur chains.Cursor, ask chains.Ask) (_ chains.Held, failure error) {
	defer endpoint.Contain(&failure)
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
	units, approximate, err := c.balances(ctx, v, s, mine, at, ask.Approximate)
	if err != nil {
		return h, err
	}
	h.Approximate = approximate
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

// balances returns what each purse held after a block. If mayApproximate is set, it returns the present balance of a
// purse whose history is crowded, and reports that.
func (c *Chain) balances(ctx context.Context, v chains.View, s *state, purses []purse, at spot, mayApproximate bool) (units []uint64, approximate bool, _ error) {
	keys := make([]solana.PublicKey, len(purses))
	for i, p := range purses {
		keys[i] = p.key
	}
	now, _, slot, err := c.node.accountsBetween(ctx, keys, amountAt, amountBytes, s.head().Slot)
	if err != nil {
		return nil, false, err
	}
	units = make([]uint64, len(purses))
	var changed []int
	for i, p := range purses {
		if units[i] = amountOf(now[i], p.mint); spending(v, p.owner.String()) || !s.still(p.key, units[i], at) {
			changed = append(changed, i)
		}
	}
	if len(changed) == 0 {
		return units, false, nil
	}
	// A node writes its history later than its state, and serves a block only once it has done so.
	newest, err := c.node.block(ctx, slot)
	if err != nil {
		return nil, false, err
	}
	for _, i := range changed {
		switch was, err := c.undo(ctx, purses[i], units[i], at, newest, mayApproximate); {
		case mayApproximate && errors.Is(err, errCrowded):
			approximate = true
		case err != nil:
			return nil, false, err
		default:
			units[i] = was
		}
	}
	// This comes last, because the node may have pruned while the histories were read.
	return units, approximate, c.node.hasBlocks(ctx, at, newest)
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
func (c *Chain) undo(ctx context.Context, p purse, present uint64, at, newest spot, briefly bool) (uint64, error) {
	left, pages := maxUnrecorded, maxPages
	if briefly {
		left, pages = fewUnrecorded, fewPages
	}
	later, previous, err := c.node.historyAbove(ctx, p.key, at.Slot, newest.Slot, pages)
	if err != nil {
		return 0, err
	}
	for _, m := range slices.Backward(later) {
		if m.failed() && !p.mint.IsZero() {
			continue // it paid its fee and moved no tokens
		}
		if left--; left < 0 {
			return 0, fmt.Errorf("%w: %s", errCrowded, p.key)
		}
		t, err := c.node.transaction(ctx, m.ID)
		if err != nil {
			return 0, err
		}
		if t.records(p.key, p.mint) && t.Slot == m.Slot { // A failed transaction can be in several blocks.
			before, _ := t.change(p.key, p.mint)
			return before, nil
		}
	}
	if previous.ID == "" {
		return present, nil
	}
	// No transaction has changed the balance since the block, unless the history lags behind the state.
	t, err := c.node.transaction(ctx, previous.ID)
	if err != nil {
		return 0, err
	}
	_, after := t.change(p.key, p.mint)
	// A validator can have its rewards paid to any address, without a transaction. They count as if they had arrived by
	// the block, because a member whose node has pruned the last transaction must report the same amount.
	rewarded := p.mint.IsZero() && after < present
	if t.records(p.key, p.mint) && t.Slot == previous.Slot && after != present && !rewarded {
		return 0, fmt.Errorf("%w: the history of %s does not explain its balance yet", chains.ErrNoBalance, p.key)
	}
	return present, nil
}
