package rollup

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/rpc"
)

var errNoHeader = errors.New("header not found")

// errReverted is the answer of a simulated contract to a call that it does not support.
var errReverted = revertError{}

type revertError struct{}

func (revertError) Error() string  { return "execution reverted" }
func (revertError) ErrorCode() int { return 3 }

// stateAt resolves a block whose state a client wants to read.
func (p *Proxy) stateAt(ref *rpc.BlockNumberOrHash) (uint64, error) {
	height, known := p.heightOf(ref)
	switch {
	case !known:
		return 0, errNoHeader
	case p.cfg.StateBlocks != 0 && p.chain.head()-height > p.cfg.StateBlocks:
		return 0, fmt.Errorf("missing trie node: the state of block %d is not available", height)
	}
	return height, nil
}

// readState passes a method whose last parameter is a block to the node.
func (p *Proxy) readState(ctx context.Context, method string, ref *rpc.BlockNumberOrHash, args ...any) (json.RawMessage, error) {
	height, err := p.stateAt(ref)
	if err != nil {
		return nil, err
	}
	return p.pass(ctx, method, append(args, hexutil.Uint64(height))...)
}

func (p *Proxy) pass(ctx context.Context, method string, args ...any) (answer json.RawMessage, err error) {
	err = p.node.CallContext(ctx, &answer, method, args...)
	return answer, err
}

// balance returns the node's balance less the extra fees. That can be negative only if a transaction bypassed the
// proxy or waited while the fees rose, and is then shown as zero.
func (p *Proxy) balance(ctx context.Context, a common.Address, height uint64) (*hexutil.Big, error) {
	var b hexutil.Big
	if err := p.node.CallContext(ctx, &b, "eth_getBalance", a, hexutil.Uint64(height)); err != nil {
		return nil, err
	}
	if wei := b.ToInt(); wei.Sub(wei, p.chain.charged(a, height)).Sign() < 0 {
		wei.SetUint64(0)
	}
	return &b, nil
}

// call is the first parameter of eth_call and eth_estimateGas.
type call struct {
	To          *common.Address
	Data, Input hexutil.Bytes
	fields      object
}

func (c *call) UnmarshalJSON(text []byte) error {
	type plain call
	return decode(text, (*plain)(c), &c.fields)
}

func (c call) input() []byte {
	if len(c.Input) > 0 {
		return c.Input
	}
	return c.Data
}

// wordAt reads an argument of a contract call, at an offset after the selector. It must be less than 2³².
func wordAt(input []byte, offset uint64) (uint64, bool) {
	if uint64(len(input)) < 4+offset+32 {
		return 0, false
	}
	n := new(big.Int).SetBytes(input[4+offset:][:32])
	if n.BitLen() > 32 {
		return 0, false
	}
	return n.Uint64(), true
}

// overrides replace parts of the state for one call.
type overrides map[common.Address]object

// simulate passes a call to the node, with the rollup's balances for the addresses that occur in it.
func (p *Proxy) simulate(ctx context.Context, result any, method string, c call, height uint64, given *overrides) error {
	all := overrides{}
	if given != nil && *given != nil {
		all = *given
	}
	text, err := json.Marshal([]any{c.fields, all})
	if err != nil {
		return err
	}
	text = bytes.ToLower(text)
	for a := range p.chain.charges {
		if all[a]["balance"] != nil || !bytes.Contains(text, hex.AppendEncode(nil, a[:])) {
			continue
		}
		balance, err := p.balance(ctx, a, height)
		if err != nil {
			return err
		}
		all[a] = object{}.with(all[a]).with(object{"balance": balance})
	}
	return p.node.CallContext(ctx, result, method, c.fields, hexutil.Uint64(height), all)
}

func (p *Proxy) estimate(ctx context.Context, c call, height uint64, given *overrides) (gas hexutil.Uint64, err error) {
	err = p.simulate(ctx, &gas, "eth_estimateGas", c, height, given)
	return gas + hexutil.Uint64(p.estimateDataGas(len(c.input()), height)), err
}

func (m *methods) GetBalance(ctx context.Context, a common.Address, ref *rpc.BlockNumberOrHash) (*hexutil.Big, error) {
	height, err := m.p.stateAt(ref)
	if err != nil {
		return nil, err
	}
	return m.p.balance(ctx, a, height)
}

func (m *methods) GetTransactionCount(ctx context.Context, a common.Address, ref *rpc.BlockNumberOrHash) (json.RawMessage, error) {
	return m.p.readState(ctx, "eth_getTransactionCount", ref, a)
}

func (m *methods) GetCode(ctx context.Context, a common.Address, ref *rpc.BlockNumberOrHash) (json.RawMessage, error) {
	return m.p.readState(ctx, "eth_getCode", ref, a)
}

func (m *methods) GetStorageAt(ctx context.Context, a common.Address, slot string, ref *rpc.BlockNumberOrHash) (json.RawMessage, error) {
	return m.p.readState(ctx, "eth_getStorageAt", ref, a, slot)
}

func (m *methods) Call(ctx context.Context, c call, ref *rpc.BlockNumberOrHash, given *overrides) (answer hexutil.Bytes, err error) {
	p := m.p
	height, err := p.stateAt(ref)
	switch {
	case err != nil:
		return nil, err
	case p.cfg.Mode == OP && c.To != nil && *c.To == gasPriceOracle:
		return callOracle(c.input(), p.feesAt(height))
	case p.cfg.Mode == Nitro && c.To != nil && *c.To == nodeInterface:
		return p.callNodeInterface(ctx, c, height)
	}
	err = p.simulate(ctx, &answer, "eth_call", c, height, given)
	return answer, err
}

func (m *methods) EstimateGas(ctx context.Context, c call, ref *rpc.BlockNumberOrHash, given *overrides) (hexutil.Uint64, error) {
	height, err := m.p.stateAt(ref)
	if err != nil {
		return 0, err
	}
	return m.p.estimate(ctx, c, height, given)
}
