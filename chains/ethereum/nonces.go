package ethereum

import (
	"context"
	"fmt"
	"slices"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/ledger"
)

// The deposits of a transaction show in logs and balances, whatever its type. So one whose sender cannot be recovered
// can hide only a spend, and the follower rules that out by comparing nonces with the spends that it has read.
//
// It compares them at its newest block, and not before and after the transaction's. A chain node keeps the state of only
// the last blocks, so a member that was offline for an hour could otherwise never pass the transaction.

// stepNonces is how many deposit addresses a step checks, at most. After a hard fork, the rounds never end.
const stepNonces = 25

// checkNonces continues the round through all watched addresses that an opaque block calls for. Each step also checks the
// vaults. If that fails, it marks the view, and the round stays where it is.
func (c *Chain) checkNonces(ctx context.Context, s *follow.State, v chains.View, o *chains.Observations) {
	if s.Unchecked == 0 && !s.Opaque || v.Watched == nil {
		return
	}
	left, again := s.Unchecked, s.Opaque
	if left == 0 {
		left, again = v.Watched.Registered(), false
	}
	senders := slices.Clone(v.Vaults)
	for limit := len(senders) + min(stepNonces, int(c.state.size())); left > 0 && len(senders) < limit; left-- {
		senders = append(senders, follow.Numbers(v.Watched, left-1, left)...)
	}
	// Somebody else may hold a retired key, and must not be able to stop the chain with it.
	senders = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(senders))), v.IsRetired)
	counts, err := c.nonces(ctx, senders, o.Head.Hash)
	if err != nil {
		o.MarkBlind(fmt.Errorf("nonces: %w", err))
		return
	}
	for i, sender := range senders {
		if nonce, found := c.unreadNonce(s, v, sender, counts[i]); found {
			if o.Again == 0 { // Otherwise a rescan may still find the spend.
				o.MarkBlind(fmt.Errorf("%w: it has consumed nonce %d of %s", chains.ErrUndecodable, nonce, sender))
			}
			return
		}
	}
	s.Unchecked, s.Opaque = left, again
}

// unreadNonce returns a nonce below count whose spend the follower has not read, although it belongs to an open batch or
// the ledger has not assigned it.
func (c *Chain) unreadNonce(s *follow.State, v chains.View, sender string, count uint64) (nonce uint64, found bool) {
	read := func(nonce uint64) bool {
		_, ok := s.Spends[ledger.NonceAnchor(c.name, sender, nonce)]
		return ok
	}
	for _, a := range v.Anchors {
		if chain, from, nonce, ok := parseResource(a.Name); ok && chain == c.name && from == sender && nonce < count && !read(nonce) {
			return nonce, true
		}
	}
	if v.Sequence == nil {
		return 0, false
	}
	nonce, ours := v.Sequence(sender)
	for read(nonce) {
		nonce++
	}
	return nonce, ours && nonce < count
}

// nonces returns how many nonces some addresses have consumed after a block.
func (c *Chain) nonces(ctx context.Context, senders []string, hash string) ([]uint64, error) {
	answers := make([]*hexutil.Uint64, len(senders))
	batch := make([]rpc.BatchElem, len(senders))
	for i, sender := range senders {
		batch[i] = rpc.BatchElem{Method: "eth_getTransactionCount", Args: []any{sender, map[string]any{"blockHash": hash}}, Result: &answers[i]}
	}
	if err := c.askAll(ctx, batch); err != nil {
		return nil, err
	}
	counts := make([]uint64, len(senders))
	for i, n := range answers {
		if n == nil {
			return nil, fmt.Errorf("%w: it has no nonce at block %s", chains.ErrBehind, hash)
		}
		counts[i] = uint64(*n)
	}
	return counts, nil
}
