package ethereum

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/erc20"
	"github.com/coffer-network/coffer/chains/internal/follow"
)

// roundCount divides the limits at which some providers cut a list of logs without reporting an error.
const roundCount = 100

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
	}
	if len(logs) == 0 || len(logs)%roundCount != 0 {
		return logs, nil
	}
	all, err := c.receiptLogs(ctx, f.Hash)
	if c.receiptsPruned(err, f.Height) {
		return logs, nil
	}
	return all, err
}

// receiptLogs returns all logs of a block from its verified receipts.
func (c *Chain) receiptLogs(ctx context.Context, block string) ([]types.Log, error) {
	x, err := c.execution(ctx, block)
	if err != nil {
		return nil, fmt.Errorf("receipts of block %s: %w", block, err)
	}
	var logs []types.Log
	for i, r := range x.receipts {
		for _, l := range r.Logs {
			logs = append(logs, *l)
			logs[len(logs)-1].TxHash = x.txs[i].Hash() // The header does not cover the one that the node named.
		}
	}
	return logs, nil
}

// receiptsPruned reports whether an error means that the chain node no longer has an old block's receipts.
func (c *Chain) receiptsPruned(err error, height uint64) bool {
	return (errors.Is(err, errNoReceipt) || asRPC(err) && !unknown(err)) && height+follow.Window < c.best.Load()
}
