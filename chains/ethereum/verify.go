package ethereum

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/rlp"
	"github.com/ethereum/go-ethereum/rpc"
	"github.com/ethereum/go-ethereum/trie"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/internal/bounded"
)

// A block is verified from the bytes of its transactions. Those that go-ethereum cannot restore from JSON are fetched
// as bytes, so neither a new transaction type nor a bug in that library makes a valid block unreadable.

var errBlockFormat = fmt.Errorf("%w: %w", chains.ErrEndpoint, chains.ErrBlockFormat)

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

func (h header) checkHeight(height uint64) error {
	switch {
	case h.Hash == "":
		return fmt.Errorf("%w: it has no block %d", chains.ErrBehind, height)
	case h.Height != height:
		return fmt.Errorf("%w: block %d for %d", chains.ErrEndpoint, h.Height, height)
	}
	return nil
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

// block is a block whose transactions match its header. So do its receipts, once addReceipts has added them.
type block struct {
	header
	txs []transaction
}

// size estimates the block's memory in bytes.
func (b *block) size() int {
	n := len(b.full.Extra)
	for _, tx := range b.txs {
		n += transactionOverhead + len(tx.raw) + tx.receipt.size()
	}
	return n
}

type transaction struct {
	id      common.Hash
	raw     hexutil.Bytes
	receipt *receipt
}

// transactionOverhead is the memory that a transaction takes beside its bytes, including the requests for them.
const transactionOverhead = 512

// decode returns nil if go-ethereum cannot read the transaction.
func (tx transaction) decode() *types.Transaction {
	if tx.raw[0] == types.BlobTxType {
		// A list in this place announces blobs, which no block contains. The decoder would allocate them first.
		if fields := typedFields(tx.raw); len(fields) == 0 || fields[0][0] >= 0xc0 {
			return nil
		}
	}
	decoded := new(types.Transaction)
	if decoded.UnmarshalBinary(tx.raw) != nil {
		return nil
	}
	return decoded
}

// heightsOf lists the heights from … to.
func heightsOf(from, to uint64) []uint64 {
	heights := make([]uint64, to-from+1)
	for i := range heights {
		heights[i] = from + uint64(i)
	}
	return heights
}

// bodies returns the blocks of the best chain at some heights as JSON, without verifying them.
func (c *Chain) bodies(ctx context.Context, heights []uint64) ([]json.RawMessage, error) {
	raw := make([]json.RawMessage, len(heights))
	batch := make([]rpc.BatchElem, len(heights))
	for i, height := range heights {
		batch[i] = rpc.BatchElem{Method: "eth_getBlockByNumber", Args: []any{hexutil.Uint64(height), true}, Result: &raw[i]}
	}
	return raw, c.rpc.ask(ctx, &c.whole, batch)
}

// blocks returns the blocks of the best chain at some heights, without receipts.
func (c *Chain) blocks(ctx context.Context, heights []uint64) ([]*block, error) {
	ctx = c.rpc.allow(ctx, &c.whole, len(heights))
	raw, err := c.bodies(ctx, heights)
	if err != nil {
		return nil, err
	}
	blocks := make([]*block, len(heights))
	for i, height := range heights {
		h, err := parseHeader(raw[i])
		if err = cmp.Or(err, h.checkHeight(height)); err != nil {
			return nil, fmt.Errorf("block %d: %w", height, err)
		}
		blocks[i] = &block{header: h}
	}
	return blocks, c.addTransactions(ctx, blocks, raw)
}

// addTransactions takes the transactions of some blocks from their JSON, and verifies them.
func (c *Chain) addTransactions(ctx context.Context, blocks []*block, raw []json.RawMessage) (err error) {
	// Some providers offer only the second method, which needs an index that a chain node may not keep for old blocks.
	var byIndex, byHash []rpc.BatchElem
	for i, b := range blocks {
		if b.txs, err = parseTransactions(ctx, raw[i]); err != nil {
			return fmt.Errorf("block %d: %w", b.Height, err)
		}
		for j := range b.txs {
			if tx := &b.txs[j]; tx.raw == nil {
				byIndex = append(byIndex, rpc.BatchElem{Method: "eth_getRawTransactionByBlockHashAndIndex", Args: []any{b.Hash, hexutil.Uint(j)}, Result: &tx.raw})
				byHash = append(byHash, rpc.BatchElem{Method: "eth_getRawTransactionByHash", Args: []any{tx.id}, Result: &tx.raw})
			}
		}
	}
	if err := c.askAll(ctx, byIndex); err != nil && (rateLimited(err) || c.askAll(ctx, byHash) != nil) {
		err = fmt.Errorf("eth_getRawTransactionByBlockHashAndIndex: %w", err)
		if c.rollup == nil && !follow.Transient(err) { // On a rollup, every block needs the method.
			err = fmt.Errorf("%w: %w", errBlockFormat, err)
		}
		return fmt.Errorf("transaction %s cannot be decoded, and the endpoint does not provide its bytes: %w", byHash[0].Args[0], err)
	}
	for _, b := range blocks {
		if err := b.verifyTransactions(); err != nil {
			return fmt.Errorf("block %d: %w", b.Height, err)
		}
	}
	return nil
}

// parseTransactions returns a block's transactions with the IDs that the endpoint names. Those that go-ethereum cannot
// restore have no bytes.
func parseTransactions(ctx context.Context, raw json.RawMessage) ([]transaction, error) {
	var body struct{ Transactions []json.RawMessage }
	if err := bounded.JSON(raw, &body); err != nil {
		return nil, fmt.Errorf("%w: body: %w", chains.ErrEndpoint, err)
	}
	if err := hold(ctx, len(body.Transactions)*transactionOverhead); err != nil {
		return nil, err
	}
	txs := make([]transaction, len(body.Transactions))
	for i, text := range body.Transactions {
		var named struct {
			Hash  common.Hash
			Blobs filled // The decoder would allocate 128 KiB for the first element, whatever it is.
		}
		if err := json.Unmarshal(text, &named); err != nil {
			return nil, fmt.Errorf("%w: transaction %d: %w", chains.ErrEndpoint, i, err)
		}
		if txs[i].id = named.Hash; named.Hash == (common.Hash{}) {
			return nil, fmt.Errorf("%w: transaction %d has no hash", chains.ErrEndpoint, i)
		}
		if tx := new(types.Transaction); !named.Blobs && tx.UnmarshalJSON(text) == nil && tx.Hash() == named.Hash {
			txs[i].raw, _ = tx.MarshalBinary() // After an error, the bytes are fetched.
		}
	}
	return txs, nil
}

// filled reports whether a JSON field has appeared with another value than null or an empty list.
type filled bool

func (f *filled) UnmarshalJSON(b []byte) error {
	*f = *f || string(b) != "null" && string(b) != "[]"
	return nil
}

// verifyTransactions compares the bytes of the transactions with the header, and derives their IDs.
func (b *block) verifyTransactions() error {
	encoded := make(encodedList, len(b.txs))
	for i := range b.txs {
		tx := &b.txs[i]
		if len(tx.raw) == 0 {
			return fmt.Errorf("%w: it lacks the bytes of transaction %s", chains.ErrBehind, tx.id)
		}
		encoded[i], tx.id = tx.raw, crypto.Keccak256Hash(tx.raw)
	}
	if root := encoded.root(); root != b.full.TxHash {
		return fmt.Errorf("%w: the transactions have root %s, but the header has %s", chains.ErrEndpoint, root, b.full.TxHash)
	}
	return nil
}

// find returns the transaction with an ID.
func (b *block) find(txid string) (transaction, bool) {
	id := common.HexToHash(txid)
	if i := slices.IndexFunc(b.txs, func(tx transaction) bool { return tx.id == id }); i >= 0 {
		return b.txs[i], true
	}
	return transaction{}, false
}

// askAll makes calls that must all succeed, and ends with the first request in which one fails.
func (c *Chain) askAll(ctx context.Context, batch []rpc.BatchElem) error {
	for part := range slices.Chunk(batch, custodyBatch) {
		err := c.rpc.ask(ctx, &c.state, part)
		for _, q := range part {
			err = cmp.Or(err, q.Error)
		}
		if err != nil {
			return transport(err)
		}
	}
	return nil
}

// maxFields is far above the number of fields of any known type. A field of one byte takes 25 in memory.
const maxFields = 256

// typedFields returns the fields of a typed transaction (EIP-2718), or nil if it is not a short RLP list.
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
