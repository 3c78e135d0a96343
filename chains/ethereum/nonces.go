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

// stepNonces is how many deposit addresses a step checks. After a hard fork, nearly every block begins a new round.
const stepNonces = 100

// checkNonces continues the round through all watched addresses that an opaque block has begun. Each step checks the
// vaults and the senders of open batches. If a nonce is unexplained, it marks the view, and the round stays at that address.
func (c *Chain) checkNonces(ctx context.Context, s *follow.State, v chains.View, o *chains.Observations) error {
	if s.Unchecked == 0 || v.Watched == nil {
		return nil
	}
	senders, anchors := slices.Clone(v.Vaults), map[string][]uint64{}
	for _, a := range v.Anchors {
		if chain, sender, nonce, ok := parseResource(a.Name); ok && chain == c.name {
			senders, anchors[sender] = append(senders, sender), append(anchors[sender], nonce)
		}
	}
	all := v.Watched.Registered()
	left, next := min(s.Unchecked, all), s.NextUnchecked
	for limit := len(senders) + stepNonces; left > 0 && len(senders) < limit; left, next = left-1, (next+1)%all {
		senders = append(senders, follow.Numbers(v.Watched, next, next+1)...)
	}
	// Somebody else may hold a retired key, and must not be able to stop the chain with it.
	senders = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(senders))), v.IsRetired)
	counts, err := c.nonces(ctx, senders, o.Head.Hash)
	if err != nil {
		return fmt.Errorf("nonces: %w", err)
	}
	for i, sender := range senders {
		unread := func(nonce uint64) bool {
			_, read := s.Spends[ledger.NonceAnchor(c.name, sender, nonce)]
			return !read
		}
		wanted := anchors[sender]
		if v.Sequence != nil {
			if nonce, ours := v.Sequence(sender); ours {
				for !unread(nonce) {
					nonce++
				}
				wanted = append(wanted, nonce)
			}
		}
		if j := slices.IndexFunc(wanted, func(nonce uint64) bool { return nonce < counts[i] && unread(nonce) }); j >= 0 {
			if o.Again == 0 { // Otherwise a rescan may still find the spend.
				o.MarkBlind(fmt.Errorf("%w: it has consumed nonce %d of %s", chains.ErrUndecodable, wanted[j], sender))
			}
			return nil
		}
	}
	if s.Unchecked, s.NextUnchecked = left, next; left == 0 {
		s.NextUnchecked = 0
	}
	return nil
}

// nonces returns how many nonces some addresses have consumed after a block.
func (c *Chain) nonces(ctx context.Context, senders []string, hash string) ([]uint64, error) {
	answers := make([]*hexutil.Uint64, len(senders))
	batch := make([]rpc.BatchElem, len(senders))
	for i, sender := range senders {
		batch[i] = rpc.BatchElem{Method: "eth_getTransactionCount", Args: []any{sender, map[string]any{"blockHash": hash}}, Result: &answers[i]}
	}
	if err := c.askAll(ctx, batch); asRPC(err) { // Another server behind the endpoint has named the block.
		return nil, fmt.Errorf("%w: %w", chains.ErrBehind, err)
	} else if err != nil {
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
