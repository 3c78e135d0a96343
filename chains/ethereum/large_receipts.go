package ethereum

import (
	"context"
	"slices"
	"strings"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/rpc"
)

// An empty event costs under 400 gas and takes almost as many bytes in a receipt, so one block of a cheap network can
// have more receipts than a response may hold. Those of a single transaction always fit, because its gas is capped.

// tooLarge reports whether a response has exceeded this node's size limit or the endpoint's. Clients and gateways have no
// common code for that, and a wrong guess only costs requests.
func tooLarge(err error) bool {
	if err == nil || rateLimited(err) {
		return false
	}
	text := strings.ToLower(err.Error())
	return limited(err) || slices.ContainsFunc([]string{"too large", "too big", "response size"}, func(s string) bool { return strings.Contains(text, s) })
}

// receiptsOneByOne fetches the receipts of a block's transactions separately. The caller must verify them.
func receiptsOneByOne[R any](ctx context.Context, c *Chain, ids []common.Hash, missing func(R) bool) ([]R, error) {
	receipts := make([]R, len(ids))
	batch := make([]rpc.BatchElem, len(ids))
	for i, id := range ids {
		batch[i] = rpc.BatchElem{Method: "eth_getTransactionReceipt", Args: []any{id}, Result: &receipts[i]}
	}
	if err := c.rpc.ask(ctx, &c.receipts, batch); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(receipts, missing) {
		return nil, errNoReceipt
	}
	return receipts, nil
}
