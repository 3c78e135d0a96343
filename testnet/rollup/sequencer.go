package rollup

import (
	"context"
	"errors"
	"fmt"
	"math/big"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/params"
)

// admitted is a transaction that the node has accepted, and that was not in a block when the proxy last looked.
type admitted struct {
	hash common.Hash
	cost *big.Int // the most that it can take from its sender
}

// SendRawTransaction accepts a transaction only if it could be executed now, after those that its sender has waiting.
func (m *methods) SendRawTransaction(ctx context.Context, raw hexutil.Bytes) (hash common.Hash, err error) {
	p := m.p
	if p.outage == SequencerDown {
		return hash, errors.New("the sequencer is unavailable")
	}
	tx := new(types.Transaction)
	if err := tx.UnmarshalBinary(raw); err != nil {
		return hash, err
	}
	if !tx.Protected() || tx.Type() == types.BlobTxType {
		return hash, types.ErrTxTypeNotSupported
	}
	from, err := types.Sender(types.LatestSignerForChainID(tx.ChainId()), tx)
	if err != nil {
		return hash, fmt.Errorf("invalid sender: %w", err)
	}
	if err := p.checkNonce(ctx, from, tx.Nonce()); err != nil {
		return hash, err
	}
	fees := p.feesAt(p.chain.head() + 1)
	cost := new(big.Int).Add(tx.Cost(), p.rules.reserve(len(raw), tx.Gas(), fees))
	if err := p.checkFunds(ctx, from, tx.Nonce(), cost); err != nil {
		return hash, err
	}
	if p.cfg.Mode == Nitro {
		if err := p.checkGas(ctx, from, tx, p.rules.dataGas(len(raw), fees)); err != nil {
			return hash, err
		}
	}
	if err := p.node.CallContext(ctx, &hash, "eth_sendRawTransaction", raw); err != nil {
		return hash, err
	}
	if p.waiting[from] == nil {
		p.waiting[from] = map[uint64]admitted{}
	}
	p.waiting[from][tx.Nonce()] = admitted{hash, cost}
	return hash, nil
}

// checkNonce rejects a gap, and in the mode Nitro also a replacement. It forgets the sender's transactions that the
// node has mined or dropped.
func (p *Proxy) checkNonce(ctx context.Context, from common.Address, nonce uint64) error {
	var mined hexutil.Uint64
	if err := p.node.CallContext(ctx, &mined, "eth_getTransactionCount", from, hexutil.Uint64(p.chain.head())); err != nil {
		return err
	}
	for n, w := range p.waiting[from] {
		var known object
		if err := p.node.CallContext(ctx, &known, "eth_getTransactionByHash", w.hash); err != nil {
			return err
		}
		if n < uint64(mined) || known == nil {
			delete(p.waiting[from], n)
		}
	}
	next := uint64(mined)
	for p.waiting[from][next].cost != nil {
		next++
	}
	switch {
	case nonce > next:
		return fmt.Errorf("nonce too high: address %s, tx: %d state: %d", from, nonce, next)
	case nonce < uint64(mined) || nonce < next && p.cfg.Mode == Nitro:
		return fmt.Errorf("nonce too low: address %s, tx: %d state: %d", from, nonce, next)
	}
	return nil
}

func (p *Proxy) checkFunds(ctx context.Context, from common.Address, nonce uint64, cost *big.Int) error {
	have, err := p.balance(ctx, from, p.chain.head())
	if err != nil {
		return err
	}
	want := new(big.Int).Set(cost)
	for n, w := range p.waiting[from] {
		if n != nonce {
			want.Add(want, w.cost)
		}
	}
	if have.ToInt().Cmp(want) < 0 {
		return fmt.Errorf("insufficient funds for gas * price + value: address %s have %s want %s", from, have.ToInt(), want)
	}
	return nil
}

// checkGas rejects what Nitro's sequencer cannot execute at once. It also rejects a transaction that succeeds only with
// the gas that its data needs, because the node would let it succeed.
func (p *Proxy) checkGas(ctx context.Context, from common.Address, tx *types.Transaction, dataGas uint64) error {
	var head types.Header
	if err := p.node.CallContext(ctx, &head, "eth_getBlockByNumber", "latest", false); err != nil {
		return err
	}
	succeeds := func(gas uint64) bool {
		c := object{"from": from, "to": tx.To(), "value": (*hexutil.Big)(tx.Value()), "input": hexutil.Bytes(tx.Data()), "gas": hexutil.Uint64(gas)}
		_, err := p.pass(ctx, "eth_call", c, "latest")
		return err == nil
	}
	switch {
	case tx.GasFeeCap().Cmp(head.BaseFee) < 0:
		return fmt.Errorf("max fee per gas less than block base fee: address %s, maxFeePerGas: %s baseFee: %s", from, tx.GasFeeCap(), head.BaseFee)
	case tx.Gas() < params.TxGas+dataGas || !succeeds(tx.Gas()-dataGas) && succeeds(tx.Gas()):
		return errors.New("intrinsic gas too low")
	}
	return nil
}
