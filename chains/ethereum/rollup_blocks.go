package ethereum

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/rpc"
)

// The cache lets the block of a sweep serve again when its logs are read, a few minutes later.
const cachedBlocks, cachedBytes = 32, 64 << 20

// headers returns the blocks with some tags. A chain node refuses a tag that no block has yet.
func (r *rollup) headers(ctx context.Context, tags ...string) ([]header, error) {
	raw := make([]json.RawMessage, len(tags))
	batch := make([]rpc.BatchElem, len(tags))
	for i, tag := range tags {
		batch[i] = rpc.BatchElem{Method: "eth_getBlockByNumber", Args: []any{tag, false}, Result: &raw[i]}
	}
	if err := r.rpc.ask(ctx, &r.state, batch); err != nil {
		return nil, err
	}
	found := make([]header, len(tags))
	for i := range batch {
		err := batch[i].Error
		if err != nil && (!asRPC(err) || unknown(err) || tags[i] == "latest") {
			return nil, transport(err)
		}
		if found[i], err = parseHeader(raw[i]); err != nil {
			return nil, err
		}
	}
	return found, nil
}

// headerAt returns the block of the best chain at a height.
func (r *rollup) headerAt(ctx context.Context, height uint64) (header, error) {
	found, err := r.headersAt(ctx, []uint64{height})
	if err != nil {
		return header{}, err
	}
	return found[0], nil
}

// headersAt returns the blocks of the best chain at some heights.
func (r *rollup) headersAt(ctx context.Context, heights []uint64) ([]header, error) {
	tags := make([]string, len(heights))
	for i, height := range heights {
		tags[i] = hexutil.EncodeUint64(height)
	}
	found, err := r.headers(ctx, tags...)
	if err != nil {
		return nil, fmt.Errorf("block %d: %w", heights[0], err)
	}
	for i, h := range found {
		if err := h.checkHeight(heights[i]); err != nil {
			return nil, err
		}
	}
	return found, nil
}

// blockCache holds the blocks that were verified last.
type blockCache struct {
	mu     sync.Mutex
	blocks []*block
}

func (c *blockCache) get(hash string) *block {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.IndexFunc(c.blocks, func(b *block) bool { return b.Hash == hash }); i >= 0 {
		return c.blocks[i]
	}
	return nil
}

func (c *blockCache) add(b *block) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.blocks = append(c.blocks, b)
	bytes := 0
	for i, b := range slices.Backward(c.blocks) {
		if bytes += b.size(); bytes > cachedBytes || len(c.blocks)-i > cachedBlocks {
			c.blocks = slices.Delete(c.blocks, 0, i+1)
			return
		}
	}
}

func (c *blockCache) drop(hash string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.blocks = slices.DeleteFunc(c.blocks, func(b *block) bool { return b.Hash == hash })
}

// block returns the verified block of the best chain at a height. The caller may expect a hash.
func (r *rollup) block(ctx context.Context, height uint64, expected string) (*block, error) {
	blocks, err := r.blocksAt(ctx, []uint64{height}, map[uint64]string{height: expected})
	if err != nil {
		return nil, err
	}
	return blocks[0], nil
}

// blocksAt returns the verified blocks of the best chain at some heights. If the caller expects a hash, and that block
// was verified recently, only the header is downloaded.
func (r *rollup) blocksAt(ctx context.Context, heights []uint64, expected map[uint64]string) ([]*block, error) {
	ctx = r.rpc.allow(ctx, &r.whole, len(heights))
	cached := slices.DeleteFunc(slices.Clone(heights), func(height uint64) bool { return r.verified.get(expected[height]) == nil })
	current, err := r.headersAt(ctx, cached)
	if err != nil {
		return nil, err
	}
	found := map[uint64]*block{}
	for _, h := range current {
		found[h.Height] = r.verified.get(h.Hash)
	}
	missing := slices.DeleteFunc(slices.Clone(heights), func(height uint64) bool { return found[height] != nil })
	fresh, err := r.download(ctx, missing)
	if err != nil {
		return nil, fmt.Errorf("blocks %v: %w", missing, err)
	}
	for _, b := range fresh {
		found[b.Height] = b
		r.verified.add(b)
	}
	blocks := make([]*block, len(heights))
	for i, height := range heights {
		blocks[i] = found[height]
	}
	return blocks, nil
}

// download fetches and verifies blocks in three batches: the bodies, the bytes of foreign transactions, and the receipts.
func (r *rollup) download(ctx context.Context, heights []uint64) ([]*block, error) {
	blocks, err := r.blocks(ctx, heights)
	if err != nil {
		return nil, err
	}
	receipts := make([]receiptList, len(blocks))
	var batch []rpc.BatchElem
	for i, b := range blocks {
		if len(b.txs) > 0 {
			batch = append(batch, rpc.BatchElem{Method: "eth_getBlockReceipts", Args: []any{b.Hash}, Result: &receipts[i]})
		}
	}
	err = r.rpc.ask(ctx, &r.whole, batch)
	large := tooLarge(err)
	if err != nil && !large {
		return nil, fmt.Errorf("eth_getBlockReceipts: %w", err)
	}
	for i, b := range blocks {
		if err := r.addReceipts(ctx, b, receipts[i], large); err != nil {
			return nil, err
		}
	}
	return blocks, nil
}
