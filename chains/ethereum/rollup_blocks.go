package ethereum

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/rlp"
	"github.com/ethereum/go-ethereum/rpc"
	"github.com/ethereum/go-ethereum/trie"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/internal/bounded"
)

const (
	// opDepositType is the OP Stack's type for the transactions that come from Ethereum or from the protocol.
	opDepositType = 0x7e
	// cachedBlocks lets the block of a sweep serve again when its logs are read, a few minutes later.
	cachedBlocks = 32
)

// header is a block header that matches its hash. The zero value means that there is no such block.
type header struct {
	Height, Time, BaseFee uint64
	Hash                  string
	full                  *types.Header
}

func (h header) made() time.Time { return time.Unix(int64(h.Time), 0) }

// end is the height after the block, or 0 if there is none.
func (h header) end() uint64 {
	if h.Hash == "" {
		return 0
	}
	return h.Height + 1
}

func parseHeader(raw json.RawMessage) (header, error) {
	if len(raw) == 0 || string(raw) == "null" {
		return header{}, nil
	}
	full := new(types.Header)
	var named struct{ Hash common.Hash }
	for _, into := range []any{full, &named} {
		if err := json.Unmarshal(raw, into); err != nil {
			return header{}, fmt.Errorf("%w: header: %w", chains.ErrEndpoint, err)
		}
	}
	switch {
	case full.Hash() != named.Hash:
		return header{}, fmt.Errorf("%w: the block hash %s differs from the header's hash %s", errBlockFormat, named.Hash, full.Hash())
	case full.BaseFee == nil || !full.BaseFee.IsUint64() || !full.Number.IsInt64():
		return header{}, fmt.Errorf("%w: number %s, base fee %s", chains.ErrEndpoint, full.Number, full.BaseFee)
	}
	return header{Height: full.Number.Uint64(), Time: full.Time, BaseFee: full.BaseFee.Uint64(), Hash: named.Hash.Hex(), full: full}, nil
}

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

func (h header) checkHeight(height uint64) error {
	switch {
	case h.Hash == "":
		return fmt.Errorf("%w: it has no block %d", chains.ErrBehind, height)
	case h.Height != height:
		return fmt.Errorf("%w: block %d for %d", chains.ErrEndpoint, h.Height, height)
	}
	return nil
}

// rollupBlock is a block whose transactions and receipts match its header.
type rollupBlock struct {
	header
	txs []rollupTx
}

type rollupTx struct {
	id      common.Hash
	raw     []byte
	decoded *types.Transaction // nil for a type that Ethereum does not have
	receipt rollupReceipt
}

// rollupReceipt is a receipt with the fields that the OP Stack adds. The receipts root does not cover the fees.
type rollupReceipt struct {
	*types.Receipt
	op struct {
		DepositNonce, DepositReceiptVersion           *hexutil.Uint64
		L1Fee, OperatorFeeScalar, OperatorFeeConstant *hexutil.Big
	}
}

func (r *rollupReceipt) UnmarshalJSON(b []byte) error {
	r.Receipt = new(types.Receipt)
	if err := json.Unmarshal(b, &r.op); err != nil {
		return err
	}
	return r.Receipt.UnmarshalJSON(b)
}

// blockCache holds the blocks that were verified last.
type blockCache struct {
	mu     sync.Mutex
	blocks []*rollupBlock
}

func (c *blockCache) get(hash string) *rollupBlock {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.IndexFunc(c.blocks, func(b *rollupBlock) bool { return b.Hash == hash }); i >= 0 {
		return c.blocks[i]
	}
	return nil
}

func (c *blockCache) add(b *rollupBlock) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.blocks = append(c.blocks, b); len(c.blocks) > cachedBlocks {
		c.blocks = slices.Delete(c.blocks, 0, 1)
	}
}

func (c *blockCache) drop(hash string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.blocks = slices.DeleteFunc(c.blocks, func(b *rollupBlock) bool { return b.Hash == hash })
}

// block returns the verified block of the best chain at a height. The caller may expect a hash.
func (r *rollup) block(ctx context.Context, height uint64, expected string) (*rollupBlock, error) {
	blocks, err := r.blocksAt(ctx, []uint64{height}, map[uint64]string{height: expected})
	if err != nil {
		return nil, err
	}
	return blocks[0], nil
}

// blocksAt returns the verified blocks of the best chain at some heights. If the caller expects a hash, and that block
// was verified recently, only the header is downloaded.
func (r *rollup) blocksAt(ctx context.Context, heights []uint64, expected map[uint64]string) ([]*rollupBlock, error) {
	cached := slices.DeleteFunc(slices.Clone(heights), func(height uint64) bool { return r.verified.get(expected[height]) == nil })
	current, err := r.headersAt(ctx, cached)
	if err != nil {
		return nil, err
	}
	found := map[uint64]*rollupBlock{}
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
	blocks := make([]*rollupBlock, len(heights))
	for i, height := range heights {
		blocks[i] = found[height]
	}
	return blocks, nil
}

// download fetches and verifies blocks in three batches: the bodies, the bytes of foreign transactions, and the receipts.
func (r *rollup) download(ctx context.Context, heights []uint64) ([]*rollupBlock, error) {
	raw := make([]json.RawMessage, len(heights))
	var batch []rpc.BatchElem
	for i, height := range heights {
		batch = append(batch, rpc.BatchElem{Method: "eth_getBlockByNumber", Args: []any{hexutil.Uint64(height), true}, Result: &raw[i]})
	}
	if err := r.rpc.ask(ctx, &r.whole, batch); err != nil {
		return nil, err
	}
	blocks, encoded := make([]*rollupBlock, len(heights)), make([]encodedList, len(heights))
	receipts := make([][]rollupReceipt, len(heights))
	var foreign rawRequests
	batch = nil
	for i, height := range heights {
		h, err := parseHeader(raw[i])
		if err = cmp.Or(err, h.checkHeight(height)); err != nil {
			return nil, err
		}
		if encoded[i], err = foreign.encode(h, raw[i]); err != nil {
			return nil, err
		}
		if blocks[i] = (&rollupBlock{header: h}); len(encoded[i]) > 0 {
			batch = append(batch, rpc.BatchElem{Method: "eth_getBlockReceipts", Args: []any{h.Hash}, Result: &receipts[i]})
		}
	}
	// Some providers offer only the second method, which needs an index that a chain node may not keep for old blocks.
	if err := r.askAll(ctx, foreign.byIndex); err != nil {
		if rateLimited(err) || r.askAll(ctx, foreign.byHash) != nil {
			return nil, fmt.Errorf("eth_getRawTransactionByBlockHashAndIndex: %w", err)
		}
	}
	err := r.rpc.ask(ctx, &r.whole, batch)
	large := tooLarge(err)
	if err != nil && !large {
		return nil, fmt.Errorf("eth_getBlockReceipts: %w", err)
	}
	for i, b := range blocks {
		if err := b.addTransactions(encoded[i]); err != nil {
			return nil, err
		}
		if large && len(receipts[i]) == 0 {
			ids := make([]common.Hash, len(b.txs))
			for j, tx := range b.txs {
				ids[j] = tx.id
			}
			if receipts[i], err = receiptsOneByOne(ctx, r.Chain, ids, func(r rollupReceipt) bool { return r.Receipt == nil }); err != nil {
				return nil, fmt.Errorf("eth_getTransactionReceipt: %w", err)
			}
		}
		if err := r.addReceipts(ctx, b, receipts[i]); err != nil {
			return nil, err
		}
	}
	return blocks, nil
}

// rawRequests are two alternative batches that fetch the bytes of the same transactions.
type rawRequests struct{ byIndex, byHash []rpc.BatchElem }

// encode returns the bytes of a block's transactions. Those that go-ethereum cannot encode are left for the requests
// to fill in, so a new type needs no change here.
func (q *rawRequests) encode(h header, raw json.RawMessage) (encodedList, error) {
	var body struct{ Transactions []json.RawMessage }
	if err := bounded.JSON(raw, &body); err != nil {
		return nil, fmt.Errorf("%w: body: %w", chains.ErrEndpoint, err)
	}
	encoded := make(encodedList, len(body.Transactions))
	for i, text := range body.Transactions {
		var named struct{ Hash common.Hash }
		if err := json.Unmarshal(text, &named); err != nil {
			return nil, fmt.Errorf("%w: transaction %d: %w", chains.ErrEndpoint, i, err)
		}
		if named.Hash == (common.Hash{}) { // Otherwise three bytes of a response would queue two requests.
			return nil, fmt.Errorf("%w: transaction %d has no hash", chains.ErrEndpoint, i)
		}
		if tx := new(types.Transaction); tx.UnmarshalJSON(text) == nil && tx.Hash() == named.Hash {
			if encoded[i], _ = tx.MarshalBinary(); len(encoded[i]) > 0 {
				continue
			}
		}
		q.byIndex = append(q.byIndex, rpc.BatchElem{Method: "eth_getRawTransactionByBlockHashAndIndex", Args: []any{h.Hash, hexutil.Uint(i)}, Result: &encoded[i]})
		q.byHash = append(q.byHash, rpc.BatchElem{Method: "eth_getRawTransactionByHash", Args: []any{named.Hash}, Result: &encoded[i]})
	}
	return encoded, nil
}

// addTransactions verifies a block's transactions.
func (b *rollupBlock) addTransactions(encoded encodedList) error {
	b.txs = make([]rollupTx, len(encoded))
	if slices.ContainsFunc(encoded, func(tx hexutil.Bytes) bool { return len(tx) == 0 }) {
		return fmt.Errorf("%w: it lacks a transaction of the block", chains.ErrBehind)
	}
	if root := encoded.root(); root != b.full.TxHash {
		return fmt.Errorf("%w: the transactions have root %s, but the header has %s", chains.ErrEndpoint, root, b.full.TxHash)
	}
	for i := range b.txs {
		tx, decoded := &b.txs[i], new(types.Transaction)
		if tx.raw, tx.id = encoded[i], crypto.Keccak256Hash(encoded[i]); decoded.UnmarshalBinary(tx.raw) == nil {
			tx.decoded = decoded
		}
	}
	return nil
}

// askAll makes calls that must all succeed.
func (r *rollup) askAll(ctx context.Context, batch []rpc.BatchElem) error {
	err := r.rpc.ask(ctx, &r.state, batch)
	for _, q := range batch {
		err = cmp.Or(err, q.Error)
	}
	return transport(err)
}

// addReceipts verifies a block's receipts.
func (r *rollup) addReceipts(ctx context.Context, b *rollupBlock, receipts []rollupReceipt) error {
	if len(b.txs) == 0 {
		return nil
	}
	if len(receipts) == 0 {
		return errNoReceipt
	}
	mismatch := fmt.Errorf("%w: the receipts do not match the block header", errBlockFormat)
	if len(receipts) != len(b.txs) {
		return mismatch
	}
	encoded := make(encodedList, len(receipts))
	var before uint64
	for i, receipt := range receipts {
		if receipt.Receipt == nil || slices.Contains(receipt.Logs, nil) {
			return mismatch
		}
		receipt.GasUsed, before = receipt.CumulativeGasUsed-before, receipt.CumulativeGasUsed // The root covers only the sums.
		b.txs[i].receipt = receipt
		encoded[i] = b.txs[i].encodeReceipt()
	}
	if encoded.root() != b.full.ReceiptHash && !r.matchRawReceipts(ctx, b, encoded) {
		return mismatch
	}
	return nil
}

// encodeReceipt returns the receipt as the receipts root covers it. All types of the OP Stack and Arbitrum have
// Ethereum's four fields. Since the Canyon upgrade, that of an OP Stack deposit has two more.
func (tx rollupTx) encodeReceipt() []byte {
	r := tx.receipt
	fields := []any{r.Status, r.CumulativeGasUsed, r.Bloom, r.Logs}
	if tx.raw[0] == opDepositType && r.op.DepositNonce != nil && r.op.DepositReceiptVersion != nil {
		fields = append(fields, uint64(*r.op.DepositNonce), uint64(*r.op.DepositReceiptVersion))
	}
	list, _ := rlp.EncodeToBytes(fields) // These types always have an encoding.
	if legacy := tx.raw[0] >= 0x80; legacy {
		return list
	}
	return append([]byte{tx.raw[0]}, list...)
}

// matchRawReceipts verifies the receipts of a block in which a future type has further fields. It takes the bytes of
// foreign receipts from the endpoint, if that offers them, and checks that one of their fields is the list of logs.
func (r *rollup) matchRawReceipts(ctx context.Context, b *rollupBlock, encoded encodedList) bool {
	var raw encodedList
	if r.rpc.CallContext(ctx, &raw, "debug_getRawReceipts", b.Hash) != nil || len(raw) != len(encoded) {
		return false
	}
	for i, tx := range b.txs {
		if tx.decoded != nil || bytes.Equal(raw[i], encoded[i]) {
			continue
		}
		logs, _ := rlp.EncodeToBytes(tx.receipt.Logs)
		if !slices.ContainsFunc(typedFields(raw[i]), func(f rlp.RawValue) bool { return bytes.Equal(f, logs) }) {
			return false
		}
		encoded[i] = raw[i]
	}
	return encoded.root() == b.full.ReceiptHash
}

// maxFields is far above the number of fields of any known type. A field of one byte takes 25 in memory.
const maxFields = 256

// typedFields returns the fields of a typed transaction or receipt (EIP-2718), or nil if it is not a short RLP list.
func typedFields(raw []byte) (fields []rlp.RawValue) {
	list := raw[min(1, len(raw)):]
	content, _, _ := rlp.SplitList(list) // DecodeBytes reports the same errors.
	if n, err := rlp.CountValues(content); err != nil || n > maxFields || rlp.DecodeBytes(list, &fields) != nil {
		return nil
	}
	return fields
}

// encodedList is a block's transactions or receipts as bytes.
type encodedList []hexutil.Bytes

func (l encodedList) Len() int                           { return len(l) }
func (l encodedList) EncodeIndex(i int, w *bytes.Buffer) { w.Write(l[i]) }
func (l encodedList) root() common.Hash                  { return types.DeriveSha(l, trie.NewStackTrie(nil)) }
