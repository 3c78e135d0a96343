package ethereum

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/internal/endpoint"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

// Broadcast implements chains.Chain. A refusal is classed by looking at the
// transaction and at the sender's sequence, since nodes word them freely
// (spec: outflows §4.4). What it reads of the sequence goes into the class of
// an error, never into a transaction.
func (c *Chain) Broadcast(ctx context.Context, raw []byte) (failure error) {
	defer endpoint.Contain(&failure)
	tx := new(types.Transaction)
	if err := tx.UnmarshalBinary(raw); err != nil {
		return fmt.Errorf("broadcast on %s: %w: decode: %w", c.name, chains.ErrRefused, err)
	}
	if sender, err := types.Sender(c.signer, tx); err == nil && c.rollup != nil {
		c.rollup.sent.add(ledger.NonceAnchor(c.name, address.EthereumAddress(sender), tx.Nonce()), tx.Hash())
	}
	err := c.rpc.CallContext(ctx, nil, "eth_sendRawTransaction", hexutil.Encode(raw))
	if err == nil {
		return nil
	}
	if asRPC(err) {
		class, look := c.classify(ctx, tx, err)
		if look != nil {
			return fmt.Errorf("broadcast %s on %s: %w", tx.Hash(), c.name, transport(look))
		}
		if class == nil {
			return nil
		}
		err = fmt.Errorf("%w: %w", class, err)
	}
	return fmt.Errorf("broadcast %s on %s: %w", tx.Hash(), c.name, transport(err))
}

// Consumed implements chains.Chain.
func (c *Chain) Consumed(ctx context.Context, resources []string) (gone []string, err error) {
	defer endpoint.Contain(&err)
	next := map[string]uint64{}
	for _, name := range resources {
		chain, sender, sequence, ok := parseResource(name)
		if !ok || chain != c.name {
			return nil, fmt.Errorf("check nonces on %s: invalid resource %.80q", c.name, name)
		}
		used, asked := next[sender]
		if !asked {
			var n hexutil.Uint64
			if err := c.rpc.CallContext(ctx, &n, "eth_getTransactionCount", sender, "latest"); err != nil {
				return nil, fmt.Errorf("look for %s on %s: %w", name, c.name, transport(err))
			}
			used = uint64(n)
			next[sender] = used
		}
		if sequence < used {
			gone = append(gone, name)
		}
	}
	return gone, nil
}

// classify says why a node refused tx; nil: it has it.
func (c *Chain) classify(ctx context.Context, tx *types.Transaction, refusal error) (class, err error) {
	// A sequencer's pool can count in the pending nonce although the chain node cannot find the transaction.
	if c.rollup != nil && strings.Contains(strings.ToLower(refusal.Error()), "already known") {
		return nil, nil
	}
	var known json.RawMessage
	if err := c.rpc.CallContext(ctx, &known, "eth_getTransactionByHash", tx.Hash()); err != nil {
		return nil, err
	}
	if len(known) > 0 && string(known) != "null" {
		return nil, nil
	}
	sender, err := types.Sender(c.signer, tx)
	if err != nil {
		return chains.ErrRefused, nil // of another chain or type: never one of ours
	}
	var pending uint64
	for _, at := range []struct {
		block string
		class error
	}{{"latest", chains.ErrAnchorSpent}, {"pending", chains.ErrTooCheap}} {
		var next hexutil.Uint64
		if err := c.rpc.CallContext(ctx, &next, "eth_getTransactionCount", sender, at.block); err != nil {
			return nil, err
		}
		if uint64(next) > tx.Nonce() {
			return at.class, nil
		}
		pending = uint64(next)
	}
	text := strings.ToLower(refusal.Error())
	if strings.Contains(text, "replacement transaction underpriced") {
		return chains.ErrTooCheap, nil // The pending nonce does not count a rival that waits behind an unused nonce.
	}
	if c.rollup != nil {
		// The sequencer has the pool, if there is one, and the chain node only passes its answer on.
		switch {
		case strings.Contains(text, "nonce too low"):
			return chains.ErrAnchorSpent, nil
		case strings.Contains(text, "underpriced"), strings.Contains(text, "intrinsic gas too low"): // Arbitrum's data fee has risen.
			return chains.ErrTooCheap, nil
		case pending < tx.Nonce(), strings.Contains(text, "nonce too high"):
			return chains.ErrNonceGap, nil
		}
	}
	var head *struct {
		BaseFee *hexutil.Big `json:"baseFeePerGas"`
	}
	if err := c.rpc.CallContext(ctx, &head, "eth_getBlockByNumber", "latest", false); err != nil {
		return nil, err
	}
	if head != nil && head.BaseFee != nil && tx.GasFeeCapIntCmp(head.BaseFee.ToInt()) < 0 {
		return chains.ErrTooCheap, nil
	}
	return chains.ErrRefused, nil
}
