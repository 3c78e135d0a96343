package ethereum

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/erc20"
	"github.com/coffer-network/coffer/chains/internal/follow"
)

// longList is the length from which a list of logs is never trusted to be complete. Several chain nodes
// with different limits may serve one endpoint, and ordinary blocks have fewer transfers.
const longList = 1000

// codePruned is the JSON-RPC error code for history that a chain node has dropped.
const codePruned = 4444

// transferFilter selects the Transfer events of a block: those of the contracts, or all if none is given.
// It names the block by hash, because an empty answer for a height may come from a node that lacks the block.
func transferFilter(block string, contracts ...string) map[string]any {
	filter := map[string]any{"blockHash": block, "topics": []any{erc20.Transfer}}
	if len(contracts) > 0 {
		filter["address"] = contracts
	}
	return filter
}

// arrivals adds the token transfers of the blocks for which told is set. It asks for all transfers of a
// block and matches them locally, so its requests do not depend on the watched addresses.
func (c *Chain) arrivals(ctx context.Context, found []follow.Found, told []bool, w follow.Want) error {
	var blocks []*follow.Found
	var batch []rpc.BatchElem
	logs := make([][]types.Log, len(found))
	for i := range found {
		if told[i] {
			blocks = append(blocks, &found[i])
			batch = append(batch, rpc.BatchElem{Method: "eth_getLogs", Result: &logs[len(batch)], Args: []any{transferFilter(found[i].Hash)}})
		}
	}
	if err := c.rpc.ask(ctx, &c.events, batch); err != nil {
		return fmt.Errorf("logs: %w", err)
	}
	for _, list := range logs {
		c.noteLength(list)
	}
	for i, f := range blocks {
		all, err := c.completeLogs(ctx, f, logs[i], batch[i].Error != nil || logs[i] == nil)
		if err == nil {
			err = c.enter(ctx, all, f, w)
		}
		if err != nil {
			return fmt.Errorf("logs of block %d: %w", f.Height, err)
		}
	}
	return nil
}

// completeLogs takes the answer to the query for all transfers of a block, and returns logs that include
// every transfer of a listed token. Anyone can fill a block with events, so after a refusal it asks for
// the listed contracts alone. If those are refused too, or a list may have been cut, it reads the receipts.
func (c *Chain) completeLogs(ctx context.Context, f *follow.Found, logs []types.Log, refused bool) ([]types.Log, error) {
	if len(c.tokens) == 0 {
		return logs, nil
	}
	if refused {
		logs = nil
		err := c.rpc.CallContext(ctx, &logs, "eth_getLogs", transferFilter(f.Hash, slices.Sorted(maps.Keys(c.tokens))...))
		var response rpc.HTTPError
		unavailable := errors.As(err, &response) && response.StatusCode == http.StatusServiceUnavailable
		switch {
		case tooMuch(err) && !unavailable:
			return c.receiptLogs(ctx, f.Hash)
		case err != nil:
			return nil, transport(err)
		case logs == nil: // A block without such events has an empty list.
			return nil, fmt.Errorf("%w: it returned null instead of a list of logs", chains.ErrBehind)
		}
		c.noteLength(logs)
	}
	if !c.mayBeCut(logs) {
		return logs, nil
	}
	all, err := c.receiptLogs(ctx, f.Hash)
	if c.receiptsPruned(err, f.Height) {
		f.Incomplete = true
		return logs, nil
	}
	return append(logs, all...), err // The list stays, so that a forged deposit in it exposes the endpoint.
}

// noteLength records the length of a list that the endpoint has returned. If concurrent calls lose an
// update, the record is too low, which only costs receipts.
func (c *Chain) noteLength(logs []types.Log) {
	c.longest.Store(max(c.longest.Load(), int64(len(logs))))
}

// mayBeCut reports whether a list of logs may be incomplete. Some providers cut lists at a limit without
// reporting an error. Whatever that limit is, no list exceeds it, so a list that is shorter than another
// one was not cut. A chain node that has not indexed a block may return an empty list.
//
// The header cannot decide this, because nearly all bits of a busy block's Bloom filter are set.
func (c *Chain) mayBeCut(logs []types.Log) bool {
	return len(logs) == 0 || int64(len(logs)) >= min(c.longest.Load(), longList)
}

// receiptLogs returns all transfers of a block from its verified receipts.
func (c *Chain) receiptLogs(ctx context.Context, hash string) ([]types.Log, error) {
	b, err := c.execution(ctx, hash)
	if err != nil {
		return nil, fmt.Errorf("receipts of block %s: %w", hash, err)
	}
	var logs []types.Log
	for _, tx := range b.txs {
		for _, l := range tx.receipt.transfers {
			l.Index, l.TxHash = tx.receipt.firstLog+l.Index, tx.id // The header does not cover those that the node named.
			logs = append(logs, l)
		}
	}
	return logs, nil
}

// receiptsPruned reports whether an error means that the chain node no longer has an old block's receipts.
func (c *Chain) receiptsPruned(err error, height uint64) bool {
	var e rpc.Error
	pruned := errors.As(err, &e) && (e.ErrorCode() == codePruned || strings.Contains(strings.ToLower(e.Error()), "pruned"))
	return (pruned || errors.Is(err, errNoReceipt)) && height+follow.Window < c.best.Load()
}
