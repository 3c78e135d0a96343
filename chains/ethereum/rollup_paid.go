package ethereum

import (
	"context"
	"fmt"
	"sync"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// minedTx names a transaction in a block.
type minedTx struct {
	height      uint64
	block, txid string
}

// feeCache holds the fees of final spends as this endpoint's receipts show them. No root covers a fee, so each endpoint
// reads its own.
type feeCache struct {
	mu   sync.Mutex
	fees map[minedTx]fixed.Int
}

func (c *feeCache) drop(tx minedTx) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.fees, tx)
}

// keep forgets the fees of all other spends.
func (c *feeCache) keep(spends []chains.SeenSpend) {
	c.mu.Lock()
	defer c.mu.Unlock()
	kept := map[minedTx]fixed.Int{}
	for _, s := range spends {
		tx := minedTx{s.Height, s.Block, s.TxID}
		if fee, ok := c.fees[tx]; ok {
			kept[tx] = fee
		}
	}
	c.fees = kept
}

// feePaid returns what a transaction has cost its sender.
func (r *rollup) feePaid(ctx context.Context, tx minedTx) (fixed.Int, error) {
	r.paid.mu.Lock()
	fee, ok := r.paid.fees[tx]
	r.paid.mu.Unlock()
	if ok {
		return fee, nil
	}
	b, err := r.block(ctx, tx.height, tx.block)
	if err != nil {
		return fee, err
	}
	mined, ok := b.find(tx.txid)
	if b.Hash != tx.block || !ok {
		return fee, fmt.Errorf("%w: its block %d is not that of transaction %s", chains.ErrBehind, tx.height, tx.txid)
	}
	if fee, err = r.cost(b.header, mined.receipt); err != nil {
		r.verified.drop(b.Hash) // The next answer may be complete.
		return fee, err
	}
	r.paid.mu.Lock()
	defer r.paid.mu.Unlock()
	if r.paid.fees == nil {
		r.paid.fees = map[minedTx]fixed.Int{}
	}
	r.paid.fees[tx] = fee
	return fee, nil
}
