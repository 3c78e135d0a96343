package ethereum

import (
	"context"
	"fmt"
	"slices"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/endpoint"
	"github.com/coffer-network/coffer/chains/internal/erc20"
	"github.com/coffer-network/coffer/chains/internal/follow"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// Best implements follow.Source.
func (c *Chain) Best(ctx context.Context) (_ uint64, failure error) {
	defer endpoint.Contain(&failure)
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
	heights := heightsOf(from, to)
	ctx = c.rpc.allow(ctx, &c.whole, len(heights))
	blocks, err := c.blocks(ctx, heights)
	if err != nil {
		return nil, err
	}
	found, told := make([]follow.Found, len(blocks)), make([]bool, len(blocks))
	for i, b := range blocks {
		found[i], told[i] = c.scan(b, w), types.BloomLookup(b.full.Bloom, transferTopic)
	}
	if err := c.arrivals(ctx, found, told, w); err != nil {
		return nil, err
	}
	return found, nil
}

// scan finds the transactions that watched addresses have sent. It recovers each sender from the signature, because the
// block's hash does not cover the one that the endpoint names.
func (c *Chain) scan(b *block, w follow.Want) follow.Found {
	f := follow.Found{Block: follow.Block{Height: b.Height, Hash: b.Hash, Rate: b.BaseFee}, Parent: b.full.ParentHash.Hex()}
	for _, raw := range b.txs {
		tx := raw.decode()
		if tx == nil {
			f.Opaque = true
			continue
		}
		sender, err := types.Sender(c.signer, tx)
		if err != nil { // Some networks have system transactions without a signature.
			f.Opaque = true
			continue
		}
		f.Parties = append(f.Parties, follow.Party(sender))
		if to := tx.To(); to != nil && tx.Value().Sign() > 0 {
			f.Parties = append(f.Parties, follow.Party(*to))
			if addr := address.EthereumAddress(*to); w.Address(addr, b.Height) {
				c.payments.add(addr, b.Height)
			}
		}
		addr := address.EthereumAddress(sender)
		if !w.Address(addr, b.Height) {
			continue
		}
		f.Spends = append(f.Spends, follow.Spend{
			Resource: ledger.NonceAnchor(c.name, addr, tx.Nonce()), TxID: raw.id.Hex(), Payload: c.signer.Hash(tx).Hex(),
			Height: b.Height, Block: f.Hash,
		})
	}
	return f
}

// party is an address as the follower's index has it.
func party(addr string) follow.Party { return follow.Party(common.HexToAddress(addr)) }

// transfer is an ERC-20 Transfer event.
type transfer struct {
	token, from, to string
	amount          fixed.Int
	fits            bool // the amount is below 2¹²⁸
}

var transferTopic = common.HexToHash(erc20.Transfer)

// isTransfer reports whether a log has the form of an ERC-20 transfer. ERC-721 has the same first topic, but four of them.
func isTransfer(l *types.Log) bool {
	return len(l.Topics) == 3 && l.Topics[0] == transferTopic && len(l.Data) == 32
}

func parseTransfer(l *types.Log) (t transfer, ok bool) {
	if !isTransfer(l) {
		return t, false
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
		j := slices.IndexFunc(r.transfers, func(o types.Log) bool { return r.firstLog+o.Index == l.Index })
		if j < 0 {
			return fmt.Errorf("%w: receipt of %s lacks its log", chains.ErrEndpoint, l.TxHash)
		}
		place := r.transfers[j].Index
		if told, ok := parseTransfer(&r.transfers[j]); !ok || told != t {
			return fmt.Errorf("%w: the receipt of %s has a different log", chains.ErrEndpoint, l.TxHash)
		}
		f.Inflows = append(f.Inflows, ledger.InflowFact{
			Chain: c.name, ID: address.OnNetwork(c.name, fmt.Sprintf("%s:%d", l.TxHash.Hex(), place)), Address: t.to, Asset: token,
			Amount: t.amount, Height: f.Height, Block: f.Hash,
		})
	}
	return nil
}
