package ethereum

import (
	"context"
	"errors"
	"maps"
	"math/big"
	"slices"
	"strings"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// currentEstimates asks the chain node for the gas of the transactions that the ledger is about to plan. A
// transaction that the node cannot estimate is omitted, and is requested again in the next step.
func (c *Chain) currentEstimates(ctx context.Context, asks map[string]ledger.GasAsk) ([]ledger.GasReport, error) {
	if len(asks) == 0 {
		return nil, nil
	}
	of := slices.Sorted(maps.Keys(asks))
	needs := make([]hexutil.Uint64, len(of))
	batch := make([]rpc.BatchElem, len(of))
	for i, name := range of {
		batch[i] = c.estimate(asks[name], &needs[i])
	}
	if err := c.rpc.ask(ctx, &c.state, batch); err != nil {
		return nil, err
	}
	var out []ledger.GasReport
	for i, name := range of {
		switch err := batch[i].Error; {
		case err == nil && needs[i] != 0:
			out = append(out, ledger.GasReport{Of: name, Gas: uint64(needs[i])})
		case c.fails(ctx, asks[name], err):
			out = append(out, ledger.GasReport{Of: name})
		}
	}
	return out, nil
}

// currentEstimate returns the gas that a payment needs now, or 0 if it would fail.
func (c *Chain) currentEstimate(ctx context.Context, ask ledger.GasAsk) (uint64, error) {
	var need hexutil.Uint64
	e := c.estimate(ask, &need)
	err := c.rpc.CallContext(ctx, &need, e.Method, e.Args...)
	if c.fails(ctx, ask, err) {
		return 0, nil
	}
	return uint64(need), transport(err)
}

func (c *Chain) estimate(a ledger.GasAsk, need *hexutil.Uint64) rpc.BatchElem {
	limit := hexutil.Uint64(ledger.MaxGas)
	if c.param.Kind == address.KindNitro { // The data fee must not make a transaction look as if it would fail.
		limit += maxDataGasReserve / 2
	}
	return rpc.BatchElem{Method: "eth_estimateGas", Result: need, Args: []any{map[string]any{
		"from": a.From, "to": a.To, "value": (*hexutil.Big)(new(big.Int).SetBytes(a.Value.Bytes())), "data": hexutil.Bytes(a.Data), "gas": limit,
	}}}
}

// fails reports whether the error of an estimate means that the transaction would fail.
//
// The EVM and its precompiles have dozens of ways to fail, and each client words them in its own
// way, so no list of messages is complete. An error that is not recognized is tested instead: it
// is the recipient's doing if the node can estimate the same value sent to an account without
// code, and then returns the same error again. A node that is out of order, or a sender that is
// short of funds, fails both estimates.
func (c *Chain) fails(ctx context.Context, ask ledger.GasAsk, err error) bool {
	if reverts(err) {
		return true
	}
	if !asRPC(err) {
		return false
	}
	var plain, again hexutil.Uint64
	batch := []rpc.BatchElem{c.estimate(ledger.GasAsk{From: ask.From, To: ask.From, Value: ask.Value}, &plain), c.estimate(ask, &again)}
	if c.rpc.ask(ctx, &c.state, batch) != nil || batch[0].Error != nil || !asRPC(batch[1].Error) {
		return false
	}
	return batch[1].Error.Error() == err.Error()
}

// reverts reports whether an error says that the transaction would fail, as opposed to another rejection such as
// insufficient funds at the node's height. geth, Erigon and Reth use code 3, and other clients only a message.
func reverts(err error) bool {
	var e rpc.Error
	if !errors.As(err, &e) || rateLimited(err) {
		return false
	}
	text := strings.ToLower(e.Error())
	return e.ErrorCode() == 3 || slices.ContainsFunc([]string{"revert", "exceeds allowance", "out of gas", "vm execution error", "invalid opcode"},
		func(word string) bool { return strings.Contains(text, word) })
}
