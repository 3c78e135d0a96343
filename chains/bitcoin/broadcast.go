package bitcoin

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strings"
	"time"

	"github.com/btcsuite/btcd/blockchain"
	"github.com/btcsuite/btcd/btcutil"
	"github.com/btcsuite/btcd/wire"
	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/endpoint"
	"github.com/coffer-network/coffer/chains/internal/follow"
)

// codeInChain is RPC_VERIFY_ALREADY_IN_CHAIN of both backends.
const codeInChain = -27

// Broadcast implements chains.Chain. Refusals are classed by looking at the
// transaction and at its inputs: the texts of the backends differ and their
// codes say little (spec: chains, Bitcoin).
func (c *Chain) Broadcast(ctx context.Context, raw []byte) (failure error) {
	defer endpoint.Contain(&failure)
	tx := new(wire.MsgTx)
	if err := tx.Deserialize(bytes.NewReader(raw)); err != nil {
		return fmt.Errorf("broadcast on %s: %w: decode: %w", c.name, chains.ErrRefused, err)
	}
	var txid string
	err := c.rpc.call(ctx, &txid, "sendrawtransaction", hex.EncodeToString(raw))
	if err == nil {
		return nil
	}
	if refused, ok := asRPC(err); ok {
		if refused.Code == codeInChain {
			return nil
		}
		class, look := c.classify(ctx, tx, refused.Message)
		if look != nil {
			return fmt.Errorf("broadcast %s on %s: %w", tx.TxHash(), c.name, look)
		}
		if class == nil {
			return nil
		}
		err = fmt.Errorf("%w: %w", class, err)
	}
	return fmt.Errorf("broadcast %s on %s: %w", tx.TxHash(), c.name, err)
}

// classify says why a node refused tx; nil: it has it.
func (c *Chain) classify(ctx context.Context, tx *wire.MsgTx, reason string) (class, err error) {
	id := tx.TxHash().String()
	var text string
	switch err := c.rpc.call(ctx, &text, "getrawtransaction", id, 0); {
	case err == nil:
		return nil, nil
	case errors.Is(err, chains.ErrTransport), errors.Is(err, chains.ErrEndpoint):
		return nil, err
	}
	for n := range tx.TxOut {
		if out, err := c.txOut(ctx, id, uint32(n)); err != nil || out != nil {
			return nil, err // confirmed, or not to be found out now
		}
	}
	var in, out btcutil.Amount
	var ops []rpcOutpoint
	for _, i := range tx.TxIn {
		op := rpcOutpoint{i.PreviousOutPoint.Hash.String(), i.PreviousOutPoint.Index}
		coin, err := c.txOut(ctx, op.TxID, op.Vout)
		if err != nil {
			return nil, err
		}
		if coin == nil {
			return chains.ErrAnchorSpent, nil
		}
		in += coin.value
		ops = append(ops, op)
	}
	conflict, err := c.inConflict(ctx, ops, reason)
	if err != nil {
		return nil, err
	}
	if conflict {
		return chains.ErrTooCheap, nil // a replacement that does not outbid
	}
	for _, o := range tx.TxOut {
		out += btcutil.Amount(o.Value)
	}
	least, err := c.leastRate(ctx)
	if err != nil {
		return nil, err
	}
	const factor = blockchain.WitnessScaleFactor
	size := (blockchain.GetTransactionWeight(btcutil.NewTx(tx)) + factor - 1) / factor
	if int64(in-out)*1000 < int64(least)*size {
		return chains.ErrTooCheap, nil
	}
	return chains.ErrRefused, nil
}

type rpcOutpoint struct {
	TxID string `json:"txid"`
	Vout uint32 `json:"vout"`
}

// conflictReasons are the words in which Litecoin Core refuses a replacement. By default it refuses every one with
// the first.
var conflictReasons = []string{"txn-mempool-conflict", "insufficient fee", "too many potential replacements"}

// inConflict reports whether the node's mempool spends one of the inputs of a transaction that it refused for a reason.
func (c *Chain) inConflict(ctx context.Context, inputs []rpcOutpoint, reason string) (bool, error) {
	if c.params.noSpenders {
		return slices.ContainsFunc(conflictReasons, func(words string) bool { return strings.Contains(reason, words) }), nil
	}
	type spender struct {
		By string `json:"spendingtxid"`
	}
	var spenders []spender
	err := c.rpc.call(ctx, &spenders, "gettxspendingprevout", inputs)
	return slices.ContainsFunc(spenders, func(s spender) bool { return s.By != "" }), err
}

// Consumed implements chains.Chain.
func (c *Chain) Consumed(ctx context.Context, resources []string) (gone []string, err error) {
	defer endpoint.Contain(&err)
	if err := c.checkNetwork(ctx); err != nil {
		return nil, fmt.Errorf("check coins on %s: %w", c.name, err)
	}
	for names := range slices.Chunk(resources, verifyAtOnce) {
		coins := make([]follow.Coin, len(names))
		for i, name := range names {
			op, err := c.parseCoin(name)
			if err != nil {
				return nil, fmt.Errorf("check coins on %s: %w", c.name, err)
			}
			coins[i] = follow.Coin{TxID: op.Hash, Output: op.Index}
		}
		outputs, err := c.allOutputs(ctx, coins)
		if err != nil {
			return nil, fmt.Errorf("look for coins on %s: %w", c.name, err)
		}
		for i, out := range outputs {
			if out == nil {
				gone = append(gone, names[i])
			} else if _, err := amount(out.Value); err != nil {
				return nil, fmt.Errorf("look for %s on %s: %w", names[i], c.name, err)
			}
		}
	}
	return gone, nil
}

// allOutputs returns an answer for every coin, or fails. Under a limit on calls, it pauses and continues
// for as long as each try answers some.
func (c *Chain) allOutputs(ctx context.Context, coins []follow.Coin) (all []*output, _ error) {
	for {
		some, _, err := c.outputs(ctx, coins[len(all):])
		if all = append(all, some...); err == nil {
			return all, nil
		}
		if len(some) == 0 || !follow.Transient(err) {
			return nil, err
		}
		select {
		case <-ctx.Done():
			return nil, err
		case <-time.After(time.Second):
		}
	}
}

type txOut struct{ value btcutil.Amount }

// txOut is an output that no block spends, nil if there is none.
func (c *Chain) txOut(ctx context.Context, txid string, n uint32) (*txOut, error) {
	var out *struct {
		Value json.Number `json:"value"`
	}
	if err := c.rpc.call(ctx, &out, "gettxout", txid, n, false); err != nil {
		return nil, err
	}
	if out == nil {
		return nil, nil
	}
	v, err := amount(out.Value)
	return &txOut{v}, err
}

// leastRate is what the node's mempool asks now, sat/kvB; 0 where it does not
// say (btcd).
func (c *Chain) leastRate(ctx context.Context) (btcutil.Amount, error) {
	var info struct {
		Minimum json.Number `json:"mempoolminfee"`
	}
	if err := c.rpc.call(ctx, &info, "getmempoolinfo"); err != nil {
		return 0, err
	}
	if info.Minimum == "" {
		return 0, nil
	}
	return amount(info.Minimum)
}

// amount converts whole coins, as the backends print them, to base units. It avoids float64, which loses the last
// decimal of amounts that Litecoin's supply allows.
func amount(n json.Number) (btcutil.Amount, error) {
	const maxDigits, precision = 40, 128
	if len(n) <= maxDigits {
		if coins, _, err := big.ParseFloat(string(n), 10, precision, big.ToNearestEven); err == nil && coins.Sign() >= 0 {
			// Counting half units rounds to the nearest unit. Int64 saturates.
			if halves, _ := coins.Mul(coins, big.NewFloat(2*btcutil.SatoshiPerBitcoin)).Int64(); halves < math.MaxInt64 {
				return btcutil.Amount((halves + 1) / 2), nil
			}
		}
	}
	return 0, fmt.Errorf("%w: amount %.20q", chains.ErrEndpoint, n)
}

// Spender is the transaction in a block that consumes an output, by this member's node;
// "" where none does. The block is checked against its hash.
func (c *Chain) Spender(ctx context.Context, hash, outpoint string) (txid string, err error) {
	defer endpoint.Contain(&err)
	op, err := c.parseCoin(outpoint)
	if err != nil {
		return "", err
	}
	if err := c.checkNetwork(ctx); err != nil {
		return "", err
	}
	block, err := c.block(ctx, hash)
	if err != nil {
		return "", fmt.Errorf("find the spender of %s on %s: %w", outpoint, c.name, err)
	}
	for _, tx := range block.Transactions() {
		for _, in := range tx.MsgTx().TxIn {
			if in.PreviousOutPoint == op {
				return tx.Hash().String(), nil
			}
		}
	}
	return "", nil
}
