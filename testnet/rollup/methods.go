package rollup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/rpc"
)

// methods is the eth namespace: the server offers GetLogs as eth_getLogs, and so on. Like most providers' endpoints,
// the proxy has no other namespace.
type methods struct{ p *Proxy }

func (m *methods) ChainId(ctx context.Context) (json.RawMessage, error) { //nolint:staticcheck // The name becomes eth_chainId.
	return m.p.pass(ctx, "eth_chainId")
}

func (m *methods) Syncing() bool { return false }

func (m *methods) BlockNumber() hexutil.Uint64 { return hexutil.Uint64(m.p.chain.head()) }

func (m *methods) GasPrice(ctx context.Context) (json.RawMessage, error) {
	return m.p.pass(ctx, "eth_gasPrice")
}

func (m *methods) MaxPriorityFeePerGas(ctx context.Context) (json.RawMessage, error) {
	return m.p.pass(ctx, "eth_maxPriorityFeePerGas")
}

func (m *methods) FeeHistory(ctx context.Context, count json.RawMessage, last rpc.BlockNumber, percentiles *[]float64) (json.RawMessage, error) {
	height, known := m.p.heightOf(byNumber(last))
	if !known {
		return nil, errNoHeader
	}
	return m.p.pass(ctx, "eth_feeHistory", count, hexutil.Uint64(height), percentiles)
}

func (m *methods) GetBlockByNumber(ctx context.Context, n rpc.BlockNumber, full bool) (object, error) {
	return m.p.blockObject(ctx, byNumber(n), full)
}

func (m *methods) GetBlockByHash(ctx context.Context, h common.Hash, full bool) (object, error) {
	return m.p.blockObject(ctx, byHash(h), full)
}

func (p *Proxy) blockObject(ctx context.Context, ref *rpc.BlockNumberOrHash, full bool) (object, error) {
	b, err := p.block(ctx, ref)
	if b == nil {
		return nil, err
	}
	txs := make([]any, len(b.txs))
	for i, tx := range b.txs {
		if txs[i] = tx.hash; full {
			txs[i] = tx.json
		}
	}
	return b.fields.with(object{"transactions": txs}), nil
}

func (m *methods) GetBlockReceipts(ctx context.Context, ref rpc.BlockNumberOrHash) ([]object, error) {
	b, err := m.p.block(ctx, &ref)
	if b == nil {
		return nil, err
	}
	receipts := make([]object, len(b.txs))
	for i, tx := range b.txs {
		receipts[i] = tx.receipt
	}
	return receipts, nil
}

func (m *methods) GetTransactionByHash(ctx context.Context, h common.Hash) (object, error) {
	tx, err := m.p.mined(ctx, h)
	return tx.json, err
}

func (m *methods) GetTransactionReceipt(ctx context.Context, h common.Hash) (object, error) {
	tx, err := m.p.mined(ctx, h)
	return tx.receipt, err
}

func (m *methods) GetRawTransactionByHash(ctx context.Context, h common.Hash) (hexutil.Bytes, error) {
	tx, err := m.p.mined(ctx, h)
	return tx.raw, err
}

func (m *methods) GetRawTransactionByBlockHashAndIndex(ctx context.Context, h common.Hash, i hexutil.Uint) (hexutil.Bytes, error) {
	return m.p.rawAt(ctx, byHash(h), i)
}

func (m *methods) GetRawTransactionByBlockNumberAndIndex(ctx context.Context, n rpc.BlockNumber, i hexutil.Uint) (hexutil.Bytes, error) {
	return m.p.rawAt(ctx, byNumber(n), i)
}

func (p *Proxy) rawAt(ctx context.Context, ref *rpc.BlockNumberOrHash, i hexutil.Uint) (hexutil.Bytes, error) {
	b, err := p.block(ctx, ref)
	if b == nil || uint(i) >= uint(len(b.txs)) {
		return nil, err
	}
	return b.txs[i].raw, nil
}

// mined finds a transaction in the rollup's blocks. It returns the zero value for one that is unknown or still waits.
func (p *Proxy) mined(ctx context.Context, h common.Hash) (transaction, error) {
	height, isSystem := p.chain.heights[h]
	if !isSystem {
		var place struct{ BlockNumber *hexutil.Uint64 }
		if err := p.node.CallContext(ctx, &place, "eth_getTransactionByHash", h); err != nil || place.BlockNumber == nil {
			return transaction{}, err
		}
		height = uint64(*place.BlockNumber)
	}
	b, err := p.block(ctx, byNumber(rpc.BlockNumber(height)))
	if b != nil {
		for _, tx := range b.txs {
			if tx.hash == h {
				return *tx, nil
			}
		}
	}
	return transaction{}, err
}

// logFilter is the parameter of eth_getLogs.
type logFilter struct {
	BlockHash          *common.Hash
	FromBlock, ToBlock *rpc.BlockNumberOrHash
	Address, Topics    json.RawMessage
}

// limitError rejects a request that exceeds a provider's limit, with the code of EIP-1474.
type limitError struct{ error }

func (limitError) ErrorCode() int { return -32005 }

func (m *methods) GetLogs(ctx context.Context, f logFilter) ([]*types.Log, error) {
	p := m.p
	if f.BlockHash != nil {
		f.FromBlock, f.ToBlock = byHash(*f.BlockHash), byHash(*f.BlockHash)
	}
	from, knownFrom := p.heightOf(f.FromBlock)
	to, knownTo := p.heightOf(f.ToBlock)
	switch {
	case !knownFrom || !knownTo:
		return nil, errors.New("unknown block")
	case from > to:
		return nil, errors.New("invalid block range params")
	case p.cfg.MaxLogRange != 0 && to-from >= p.cfg.MaxLogRange:
		return nil, limitError{fmt.Errorf("query exceeds max block range %d", p.cfg.MaxLogRange)}
	}
	logs := []*types.Log{}
	filter := object{"fromBlock": hexutil.Uint64(from), "toBlock": hexutil.Uint64(to), "address": f.Address, "topics": f.Topics}
	if err := p.node.CallContext(ctx, &logs, "eth_getLogs", filter); err != nil {
		return nil, err
	}
	for _, l := range logs {
		at := p.chain.links[l.BlockNumber]
		if l.BlockHash != at.origin {
			return nil, errNodeChanged
		}
		l.BlockHash, l.TxIndex = at.hash, l.TxIndex+1 // The system transaction has no logs, so their indexes stay.
	}
	return logs, nil
}
