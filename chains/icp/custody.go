package icp

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/icp/wire"
	"github.com/coffer-network/coffer/chains/internal/endpoint"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// callsAtOnce is the number of concurrent balance calls. A whole subnet executes each, which takes a second or two.
const callsAtOnce = 8

// maxBurst is how far below the follower's window a reconciliation's block may be. That many blocks take 20 queries, and
// cost a stranger 1 ICP.
const maxBurst = 10_000

// Custody implements chains.Chain. No ledger canister reports past balances, so it reads the certified
// current balances and undoes the transfers after the requested block.
func (c *Chain) Custody(ctx context.Context, v chains.View, cur chains.Cursor, ask chains.Ask) (_ chains.Held, failure error) {
	defer endpoint.Contain(&failure)
	h, err := c.custody(ctx, v, cur, ask)
	if errors.Is(err, chains.ErrBehind) {
		err = fmt.Errorf("%w: %w", chains.ErrNoBalance, err)
	}
	if err != nil {
		return chains.Held{}, fmt.Errorf("custody of %s on %s at %d: %w", ask.Asset, c.name, ask.Height, err)
	}
	return h, nil
}

func (c *Chain) custody(ctx context.Context, v chains.View, cur chains.Cursor, ask chains.Ask) (h chains.Held, err error) {
	p, err := c.position(cur)
	if err != nil {
		return h, err
	}
	i := slices.IndexFunc(p.Books, func(r read) bool { return c.assets[string(r.Canister)] == ask.Asset })
	if i < 0 {
		return h, fmt.Errorf("%w: unknown asset", chains.ErrNoBalance)
	}
	b := c.bookIn(v, p.Books[i].Canister)
	s, err := follow.Load(p.Books[0].State, c.param.CAIP2, c.param.Start)
	if err != nil {
		return h, err
	}
	named, next, err := c.blockAndSuccessor(ctx, s, ask.Height)
	if err != nil {
		return h, err
	}
	h.Block = named.Hash
	later, since := func(k block) bool { return k.height > ask.Height }, uint64(0)
	if !b.native { // Token blocks up to the time of the next ICP block belong to this height.
		if next.Hash == "" {
			return h, fmt.Errorf("%w: the block after %d has not been read yet", chains.ErrNoBalance, ask.Height)
		}
		since = next.Nanos
		later = func(k block) bool { return k.time > since }
	}
	accounts := map[string]address.ICPAccount{} // by identifier: an address may be given in two forms
	waits, vaults := map[string]bool{}, map[string]bool{}
	for n, text := range append(slices.Clone(v.Vaults), ask.At...) {
		a, err := address.ParseICPAccount(text)
		if err != nil {
			return h, err
		}
		if a.Owner != nil || accounts[a.ID].Owner == nil {
			accounts[a.ID] = a
		}
		if !vaults[a.ID] {
			waits[a.ID], vaults[a.ID] = ask.Waits(v, text), n < len(v.Vaults)
		}
	}
	var holds map[string]fixed.Int
	err = b.guard(func() (err error) {
		holds, h.Approximate, err = b.balances(ctx, accounts, since, later)
		return err
	})
	if err == nil && h.Approximate && !ask.Approximate {
		err = fmt.Errorf("%w: coins moved while the balances were being read", chains.ErrNoBalance)
	}
	if err != nil {
		return h, err
	}
	apart, err := address.ParseICPAccount(ask.Apart)
	if err != nil && ask.Apart != "" {
		return h, err
	}
	var sum fixed.Calc
	for _, id := range slices.Sorted(maps.Keys(holds)) {
		h.Amount = sum.Add(h.Amount, holds[id])
		if waits[id] {
			h.Waiting = sum.Add(h.Waiting, holds[id])
		} else if id == apart.ID {
			h.Apart = holds[id]
		}
	}
	return h, sum.Err()
}

// blockAndSuccessor returns the ICP ledger's block at a height, and the next one if the follower has read it. Anybody can
// push a block out of the follower's window for 0.015 ICP, so older ones are read again.
func (c *Chain) blockAndSuccessor(ctx context.Context, s *follow.State, height uint64) (named, next follow.Block, err error) {
	if len(s.Blocks) > 0 && height < s.Blocks[0].Height && s.Blocks[0].Height-height <= maxBurst {
		err = c.book(c.canister("")).back(ctx, tip{length: s.Blocks[0].Height + 1, hash: s.Blocks[0].Hash}, func(k block) bool {
			next, named = named, follow.Block{Height: k.height, Hash: k.hash, Nanos: k.time}
			return k.height == height
		})
		return named, next, err
	}
	if _, err := s.Asked(height); err != nil && s.Hash(height) == "" {
		return named, next, err
	}
	from := s.Blocks[height-s.Blocks[0].Height:]
	if len(from) > 1 {
		next = from[1]
	}
	return from[0], next, nil
}

// balances returns what the accounts held before the blocks that later selects, all of which are newer than since.
// A balance may or may not include a transfer during its call. Those are not undone, and moved reports whether there were any.
func (b *book) balances(ctx context.Context, accounts map[string]address.ICPAccount, since uint64, later func(block) bool) (_ map[string]fixed.Int, moved bool, _ error) {
	before, _, err := b.look(ctx, 0, 0)
	if err != nil {
		return nil, false, err
	}
	if before.time <= since { // Each subnet has its own clock.
		return nil, false, fmt.Errorf("%w: the token's ledger has not reached the time of the next block", chains.ErrNoBalance)
	}
	out := make(map[string]fixed.Int, len(accounts))
	var mu sync.Mutex
	calls, asking := errgroup.WithContext(ctx) // After a failure, each further round would add its own timeout.
	calls.SetLimit(callsAtOnce)
	for id, a := range accounts {
		calls.Go(func() (err error) {
			defer endpoint.Contain(&err)
			has, err := b.balance(asking, a, b.c.ask)
			mu.Lock()
			defer mu.Unlock()
			out[id] = has
			return err
		})
	}
	if err := calls.Wait(); err != nil {
		return nil, false, err
	}
	after, _, err := b.look(ctx, 0, 0) // It is at least as new as every balance.
	if err != nil {
		return nil, false, err
	}
	var sum fixed.Calc
	ours := func(id string) bool { _, ok := out[id]; return ok }
	var unknown error
	err = b.back(ctx, after, func(k block) (enough bool) {
		if k.height >= before.length || later(k) {
			unknown = cmp.Or(unknown, k.checkDecoded(ours))
		}
		during, comes := k.height >= before.length, ours(k.to) && !k.amount.IsZero()
		moved = moved || during && (comes || ours(k.from))
		if during || !later(k) {
			return !during
		}
		if comes {
			out[k.to] = sum.Sub(out[k.to], k.amount)
		}
		if ours(k.from) {
			out[k.from] = sum.Add(out[k.from], sum.Add(k.amount, k.fee))
		}
		return false
	})
	switch err = cmp.Or(err, unknown); {
	case err != nil:
		return nil, false, err
	case sum.Err() != nil:
		return nil, false, fmt.Errorf("%w: blocks and balances do not agree: %w", chains.ErrEndpoint, sum.Err())
	}
	return out, moved, nil
}

// caller is Chain.ask, whose reply the subnet certifies, or Chain.query.
type caller func(ctx context.Context, canister []byte, method string, args ...any) (any, error)

// balance returns the current balance of an account.
func (b *book) balance(ctx context.Context, a address.ICPAccount, call caller) (fixed.Int, error) {
	if !b.native {
		if a.Owner == nil {
			return fixed.Int{}, fmt.Errorf("%w: a token's ledger does not support account identifiers such as %s", chains.ErrNoBalance, a.ID)
		}
		v, err := call(ctx, b.id, "icrc1_balance_of", account(a))
		if err != nil {
			return fixed.Int{}, err
		}
		return amountOf(v)
	}
	id, err := hex.DecodeString(a.ID)
	if err != nil {
		return fixed.Int{}, err
	}
	v, err := call(ctx, b.id, "account_balance", wire.Rec(map[string]any{"account": id}))
	if err != nil {
		return fixed.Int{}, err
	}
	return amountOf(wire.Get(v, "e8s"))
}
