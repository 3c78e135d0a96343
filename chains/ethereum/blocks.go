package ethereum

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/rpc"
	"github.com/ethereum/go-ethereum/trie"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/erc20"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// Best implements follow.Source.
func (c *Chain) Best(ctx context.Context) (uint64, error) {
	var n hexutil.Uint64
	err := c.rpc.CallContext(ctx, &n, "eth_blockNumber")
	c.best.Store(uint64(n))
	return uint64(n), transport(err)
}

var errNoBlock = fmt.Errorf("%w: it has no block at a height that it reported", chains.ErrEndpoint)

// HashAt implements follow.Source.
func (c *Chain) HashAt(ctx context.Context, height uint64) (string, error) {
	var b *struct {
		Hash common.Hash `json:"hash"`
	}
	if err := c.rpc.CallContext(ctx, &b, "eth_getBlockByNumber", hexutil.EncodeUint64(height), false); err != nil {
		return "", transport(err)
	}
	if b == nil {
		return "", errNoBlock
	}
	return b.Hash.Hex(), nil
}

// Read implements follow.Source.
func (c *Chain) Read(ctx context.Context, from, to uint64, w follow.Want) ([]follow.Found, error) {
	raw, err := c.blocks(ctx, from, to)
	if err != nil {
		return nil, err
	}
	found, told := make([]follow.Found, len(raw)), make([]bool, len(raw))
	for i := range found {
		if string(raw[i]) == "null" { // another node behind the address named the best one
			return nil, fmt.Errorf("%w: it has no block %d", chains.ErrBehind, from+uint64(i))
		}
		if found[i], told[i], err = c.scan(raw[i], from+uint64(i), w); err != nil {
			return nil, fmt.Errorf("block %d: %w", from+uint64(i), err)
		}
	}
	if err := c.arrivals(ctx, found, told, w); err != nil {
		return nil, err
	}
	return found, nil
}

// blocks reads whole blocks, as many at once as the node gives.
func (c *Chain) blocks(ctx context.Context, from, to uint64) ([]json.RawMessage, error) {
	raw := make([]json.RawMessage, to-from+1)
	batch := make([]rpc.BatchElem, len(raw))
	for i := range batch {
		batch[i] = rpc.BatchElem{
			Method: "eth_getBlockByNumber",
			Args:   []any{hexutil.EncodeUint64(from + uint64(i)), true}, Result: &raw[i],
		}
	}
	return raw, c.rpc.ask(ctx, &c.whole, batch)
}

var errBlockFormat = fmt.Errorf("%w: %w", chains.ErrEndpoint, chains.ErrBlockFormat)

// parseBlock returns a block that is what its hash promises, whatever the node says: the header
// vouches for the transactions, and none was left out.
func parseBlock(raw json.RawMessage) (*types.Header, types.Transactions, error) {
	var header *types.Header
	var body struct {
		Hash         common.Hash        `json:"hash"`
		Transactions types.Transactions `json:"transactions"`
	}
	if err := json.Unmarshal(raw, &header); err != nil {
		return nil, nil, fmt.Errorf("%w: header: %w", chains.ErrEndpoint, err)
	}
	if header == nil {
		return nil, nil, fmt.Errorf("%w: the block is missing", chains.ErrEndpoint)
	}
	if err := bounded.JSON(raw, &body); errors.Is(err, types.ErrTxTypeNotSupported) {
		return nil, nil, fmt.Errorf("%w: %w", errBlockFormat, err)
	} else if err != nil {
		return nil, nil, fmt.Errorf("%w: body: %w", chains.ErrEndpoint, err)
	}
	if slices.Contains(body.Transactions, nil) {
		return nil, nil, fmt.Errorf("%w: a transaction is null", chains.ErrEndpoint)
	}
	if header.Hash() != body.Hash {
		return nil, nil, fmt.Errorf("%w: the block hash %s differs from the header's hash %s", errBlockFormat, body.Hash, header.Hash())
	}
	if root := types.DeriveSha(body.Transactions, trie.NewStackTrie(nil)); root != header.TxHash {
		return nil, nil, fmt.Errorf("%w: the transactions have root %s, but the header has %s", chains.ErrEndpoint, root, header.TxHash)
	}
	return header, body.Transactions, nil
}

// scan finds the transactions that our accounts sent, by signature: the sender that a node
// names is hearsay. told: by its header the block may hold transfers of tokens.
func (c *Chain) scan(raw json.RawMessage, height uint64, w follow.Want) (_ follow.Found, told bool, _ error) {
	header, txs, err := parseBlock(raw)
	if err != nil {
		return follow.Found{}, false, err
	}
	if header.BaseFee == nil || !header.BaseFee.IsUint64() || !header.Number.IsUint64() || header.Number.Uint64() != height {
		return follow.Found{}, false, fmt.Errorf("%w: number %s, base fee %s", chains.ErrEndpoint, header.Number, header.BaseFee)
	}
	f := follow.Found{
		Block:  follow.Block{Height: height, Hash: header.Hash().Hex(), Rate: header.BaseFee.Uint64()},
		Parent: header.ParentHash.Hex(),
	}
	for _, tx := range txs {
		sender, err := types.Sender(c.signer, tx)
		if err != nil {
			return follow.Found{}, false, fmt.Errorf("%w: sender of %s: %w", chains.ErrEndpoint, tx.Hash(), err)
		}
		f.Parties = append(f.Parties, follow.Party(sender))
		if to := tx.To(); to != nil && tx.Value().Sign() > 0 {
			f.Parties = append(f.Parties, follow.Party(*to))
			if addr := address.EthereumAddress(*to); w.Address(addr, height) {
				c.payments.add(addr, height)
			}
		}
		addr := address.EthereumAddress(sender)
		if !w.Address(addr, height) {
			continue
		}
		f.Spends = append(f.Spends, follow.Spend{
			Resource: ledger.NonceAnchor(c.name, addr, tx.Nonce()), TxID: tx.Hash().Hex(), Payload: c.signer.Hash(tx).Hex(),
			Height: height, Block: f.Hash,
		})
	}
	return f, types.BloomLookup(header.Bloom, common.HexToHash(erc20.Transfer)), nil
}

// party is an address as the follower's index has it.
func party(addr string) follow.Party { return follow.Party(common.HexToAddress(addr)) }

// transfer is an ERC-20 Transfer event.
type transfer struct {
	token, from, to string
	amount          fixed.Int
	fits            bool // the amount is below 2¹²⁸
}

func parseTransfer(l *types.Log) (t transfer, ok bool) {
	if len(l.Topics) != 3 || l.Topics[0] != common.HexToHash(erc20.Transfer) || len(l.Data) != 32 {
		return t, false // ERC-721 has the same first topic, and four of them
	}
	var okFrom, okTo bool
	t.token = address.EthereumAddress(l.Address)
	t.from, okFrom = erc20.ParseAddress(l.Topics[1][:])
	t.to, okTo = erc20.ParseAddress(l.Topics[2][:])
	t.amount, t.fits = erc20.ParseAmount(l.Data)
	return t, okFrom && okTo
}

// ownCoin is where the chain itself tells of transfers of its coin, as if it were a token's
// contract (EIP-7708).
var ownCoin = common.HexToAddress("0xfffffffffffffffffffffffffffffffffffffffe")

// enter takes a block's logs of listed tokens as inflows, and notes those of others. An id is
// the transaction and the log's place in its receipt: the place in the block, which nodes call
// logIndex, changes when a fork mines the same transaction elsewhere.
func (c *Chain) enter(ctx context.Context, logs []types.Log, f *follow.Found, w follow.Want) error {
	for i := range logs {
		l := &logs[i]
		if l.Removed || l.BlockHash.Hex() != f.Hash {
			return fmt.Errorf("%w: a log belongs to another block", chains.ErrEndpoint)
		}
		t, ok := parseTransfer(l)
		if !ok || t.fits && t.amount.IsZero() {
			continue // anybody can make a token report a transfer of nothing
		}
		f.Parties = append(f.Parties, party(t.to))
		if !w.Address(t.to, f.Height) {
			continue
		}
		if l.Address == ownCoin {
			c.payments.add(t.to, f.Height)
			continue
		}
		ignore := func(reason string) {
			f.Ignored = append(f.Ignored, follow.Ignored{Height: f.Height, TxID: l.TxHash.Hex(), Address: t.to, Reason: reason})
		}
		token, listed := c.tokens[t.token]
		if !listed {
			ignore(chains.UnlistedToken + t.token)
			continue
		}
		if !t.fits {
			ignore("amount beyond 2^128")
			continue
		}
		r, err := c.receipt(ctx, l.TxHash.Hex(), f.Hash)
		if c.receiptsPruned(err, f.Height) {
			f.Incomplete = true
			ignore("the chain node has no receipts for that block")
			continue
		}
		if err != nil {
			return err
		}
		place := slices.IndexFunc(r.Logs, func(o *types.Log) bool { return o.Index == l.Index })
		if place < 0 {
			return fmt.Errorf("%w: receipt of %s lacks its log", chains.ErrEndpoint, l.TxHash)
		}
		if told, ok := parseTransfer(r.Logs[place]); !ok || told != t {
			return fmt.Errorf("%w: the receipt of %s has a different log", chains.ErrEndpoint, l.TxHash)
		}
		f.Inflows = append(f.Inflows, ledger.InflowFact{
			Chain: c.name, ID: address.OnNetwork(c.name, fmt.Sprintf("%s:%d", l.TxHash.Hex(), place)), Address: t.to, Asset: token,
			Amount: t.amount, Height: f.Height, Block: f.Hash,
		})
	}
	return nil
}

var errNoReceipt = fmt.Errorf("%w: it has no such receipt", chains.ErrBehind)

// executed is a block with what its transactions did.
type executed struct {
	block    string
	txs      types.Transactions
	receipts types.Receipts // as many; logs are numbered through the block
}

// receipt is what a transaction did in a block. The block's header vouches for status and logs,
// as no endpoint's word alone shall make a deposit or undo a payment; and a block's receipts are
// there when nodes have forgotten, after about a year, where single transactions are.
func (c *Chain) receipt(ctx context.Context, txid, block string) (*types.Receipt, error) {
	x, err := c.execution(ctx, block)
	if err != nil {
		return nil, fmt.Errorf("receipts of block %s: %w", block, err)
	}
	i := slices.IndexFunc(x.txs, func(tx *types.Transaction) bool { return tx.Hash().Hex() == txid })
	if i < 0 {
		return nil, fmt.Errorf("%w: block %s lacks %s", chains.ErrEndpoint, block, txid)
	}
	return x.receipts[i], nil
}

func (c *Chain) execution(ctx context.Context, block string) (*executed, error) {
	if x := c.last.Load(); x != nil && x.block == block {
		return x, nil
	}
	x := &executed{block: block}
	var raw json.RawMessage
	ask := []rpc.BatchElem{
		{Method: "eth_getBlockByHash", Args: []any{block, true}, Result: &raw},
		{Method: "eth_getBlockReceipts", Args: []any{block}, Result: &x.receipts},
	}
	if err := c.rpc.ask(ctx, &c.pair, ask); err != nil {
		return nil, err
	}
	large := tooLarge(ask[1].Error)
	if err := cmp.Or(ask[0].Error, ask[1].Error); ask[0].Error != nil || err != nil && !large {
		return nil, transport(err)
	}
	if !large && (len(x.receipts) == 0 || slices.Contains(x.receipts, nil)) || string(raw) == "null" {
		return nil, errNoReceipt // of a branch that was left, of a time that is forgotten, or of a node that lags
	}
	header, txs, err := parseBlock(raw)
	if err == nil && large {
		ids := make([]common.Hash, len(txs))
		for i, tx := range txs {
			ids[i] = tx.Hash()
		}
		x.receipts, err = receiptsOneByOne(ctx, c, ids, func(r *types.Receipt) bool { return r == nil })
	}
	if err != nil {
		return nil, err
	}
	if header.Hash().Hex() != block || len(txs) != len(x.receipts) || types.DeriveSha(x.receipts, trie.NewStackTrie(nil)) != header.ReceiptHash {
		return nil, fmt.Errorf("%w: the receipts do not match the block header", errBlockFormat)
	}
	x.txs = txs
	var n uint // the number that a log has is not in the header's sum
	for _, r := range x.receipts {
		for _, l := range r.Logs {
			l.Index, n = n, n+1
		}
	}
	c.last.Store(x)
	return x, nil
}
