package ethereum

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/rlp"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/coffer-network/coffer/chains"
)

// opDepositType is the OP Stack's type for the transactions that come from Ethereum or from the protocol.
const opDepositType = 0x7e

var errNoReceipt = fmt.Errorf("%w: it has no such receipt", chains.ErrBehind)

// receipt is what a transaction did. It keeps its logs encoded, which takes a fifteenth of the JSON of an empty event.
type receipt struct {
	receiptFields
	opFields
	logs      []byte      // as an RLP list; nil if the endpoint has no receipt
	logCount  uint        // how many there are
	transfers []types.Log // those in the form of an ERC-20 transfer, with their place in the receipt as the Index

	// addReceipts derives these from the block.
	gasUsed  uint64
	firstLog uint // the number of logs in earlier receipts
}

// receiptFields are Ethereum's. The receipts root does not cover GasUsed or the price.
type receiptFields struct {
	Status, GasUsed, CumulativeGasUsed hexutil.Uint64
	LogsBloom                          types.Bloom
	EffectiveGasPrice                  *hexutil.Big
}

// opFields are those that the OP Stack adds. The receipts root does not cover the fees.
type opFields struct {
	DepositNonce, DepositReceiptVersion           *hexutil.Uint64
	L1Fee, OperatorFeeScalar, OperatorFeeConstant *hexutil.Big
}

// UnmarshalJSON needs only the logs. A new transaction type may give the other fields another form, and
// matchRawReceipts then verifies its receipt without them.
func (r *receipt) UnmarshalJSON(b []byte) (err error) {
	if *r = (receipt{}); string(b) == "null" {
		return nil
	}
	var all struct {
		receiptFields
		opFields
		Logs []*types.Log
	}
	if json.Unmarshal(b, &all) == nil {
		r.receiptFields, r.opFields = all.receiptFields, all.opFields
	} else if err := json.Unmarshal(b, &struct{ Logs *[]*types.Log }{&all.Logs}); err != nil {
		return err
	} else if json.Unmarshal(b, &all.receiptFields) == nil {
		r.receiptFields = all.receiptFields
	}
	for place, l := range all.Logs {
		if l == nil {
			return errors.New("a log is null")
		}
		if l.Index = uint(place); isTransfer(l) {
			r.transfers = append(r.transfers, *l)
		}
	}
	r.logCount = uint(len(all.Logs))
	r.logs, err = rlp.EncodeToBytes(all.Logs)
	return err
}

// size estimates the receipt's memory in bytes.
func (r *receipt) size() int {
	const overhead, perTransfer = 512, 320
	if r == nil {
		return 0
	}
	return overhead + len(r.logs) + perTransfer*len(r.transfers)
}

// receiptList has a nil element where the endpoint has no receipt.
type receiptList []*receipt

func (l receiptList) size() (n int) {
	for _, r := range l {
		n += 8 + r.size()
	}
	return n
}

// receipt returns what a transaction did in a block. It reads all receipts of the block, because only then does the
// header vouch for the status and the logs, and because chain nodes forget where old transactions are.
func (c *Chain) receipt(ctx context.Context, txid, hash string) (*receipt, error) {
	b, err := c.execution(ctx, hash)
	if err != nil {
		return nil, fmt.Errorf("receipts of block %s: %w", hash, err)
	}
	tx, ok := b.find(txid)
	if !ok {
		return nil, fmt.Errorf("%w: block %s lacks %s", chains.ErrEndpoint, hash, txid)
	}
	return tx.receipt, nil
}

// execution returns the block with a hash, including its receipts.
func (c *Chain) execution(ctx context.Context, hash string) (*block, error) {
	if b := c.last.Load(); b != nil && b.Hash == hash {
		return b, nil
	}
	ctx = c.rpc.allow(ctx, &c.whole, 1)
	var raw json.RawMessage
	var receipts receiptList
	ask := []rpc.BatchElem{
		{Method: "eth_getBlockByHash", Args: []any{hash, true}, Result: &raw},
		{Method: "eth_getBlockReceipts", Args: []any{hash}, Result: &receipts},
	}
	if err := c.rpc.ask(ctx, &c.pair, ask); err != nil {
		return nil, err
	}
	large := tooLarge(ask[1].Error)
	if err := cmp.Or(ask[0].Error, ask[1].Error); ask[0].Error != nil || err != nil && !large {
		return nil, transport(err)
	}
	h, err := parseHeader(raw)
	switch {
	case err != nil:
		return nil, err
	case h.Hash == "":
		return nil, errNoReceipt // The block is on a branch that was left or is pruned, or the chain node lags.
	case h.Hash != hash:
		return nil, fmt.Errorf("%w: block %s for %s", chains.ErrEndpoint, h.Hash, hash)
	}
	b := &block{header: h}
	if err := c.addTransactions(ctx, []*block{b}, []json.RawMessage{raw}); err != nil {
		return nil, err
	}
	if err := c.addReceipts(ctx, b, receipts, large); err != nil {
		return nil, err
	}
	c.last.Store(b)
	return b, nil
}

// tooLarge reports whether a response has exceeded this node's size limit or the endpoint's. Clients and gateways have no
// common code for that, and a wrong guess only costs requests.
func tooLarge(err error) bool {
	if err == nil || rateLimited(err) {
		return false
	}
	text := strings.ToLower(err.Error())
	return limited(err) || slices.ContainsFunc([]string{"too large", "too big", "response size"}, func(s string) bool { return strings.Contains(text, s) })
}

// addReceipts verifies a block's receipts, and adds them to its transactions. If they were too large for one response,
// it fetches them singly. An empty event costs under 400 gas and takes almost as many bytes of JSON, so anybody can cause
// that on a cheap network. The receipt of a single transaction always fits, because its gas is capped.
func (c *Chain) addReceipts(ctx context.Context, b *block, receipts receiptList, large bool) error {
	if len(b.txs) == 0 {
		return nil
	}
	if large && len(receipts) == 0 {
		receipts = make(receiptList, len(b.txs))
		batch := make([]rpc.BatchElem, len(b.txs))
		for i, tx := range b.txs {
			receipts[i] = new(receipt)
			batch[i] = rpc.BatchElem{Method: "eth_getTransactionReceipt", Args: []any{tx.id}, Result: receipts[i]}
		}
		if err := c.rpc.ask(ctx, &c.receipts, batch); err != nil {
			return fmt.Errorf("eth_getTransactionReceipt: %w", err)
		}
	}
	if len(receipts) == 0 || slices.ContainsFunc(receipts, func(r *receipt) bool { return r == nil || r.logs == nil }) {
		return errNoReceipt
	}
	mismatch := fmt.Errorf("%w: the receipts do not match the block header", errBlockFormat)
	if len(receipts) != len(b.txs) {
		return mismatch
	}
	encoded := make(encodedList, len(receipts))
	var gas uint64
	var logs uint
	for i, r := range receipts {
		r.gasUsed, gas = uint64(r.CumulativeGasUsed)-gas, uint64(r.CumulativeGasUsed) // The root covers only the sums.
		r.firstLog, logs = logs, logs+r.logCount
		b.txs[i].receipt = r
		encoded[i] = b.txs[i].encodeReceipt()
	}
	if encoded.root() == b.full.ReceiptHash {
		return nil
	}
	if !slices.ContainsFunc(b.txs, func(tx transaction) bool { return tx.decode() == nil }) {
		return mismatch
	}
	var raw encodedList
	if err := c.rpc.CallContext(ctx, &raw, "debug_getRawReceipts", b.Hash); err != nil {
		return fmt.Errorf("%w, and a new transaction type may need debug_getRawReceipts: %s", mismatch, err.Error())
	}
	if !b.matchRawReceipts(encoded, raw) {
		return mismatch
	}
	return nil
}

// encodeReceipt returns the receipt as the receipts root covers it. All types of Ethereum, the OP Stack and Arbitrum have
// the same four fields. Since the Canyon upgrade, that of an OP Stack deposit has two more.
func (tx transaction) encodeReceipt() []byte {
	r := tx.receipt
	fields := []any{r.Status, r.CumulativeGasUsed, r.LogsBloom, rlp.RawValue(r.logs)}
	if tx.raw[0] == opDepositType && r.DepositNonce != nil && r.DepositReceiptVersion != nil {
		fields = append(fields, *r.DepositNonce, *r.DepositReceiptVersion)
	}
	list, _ := rlp.EncodeToBytes(fields) // These types always have an encoding.
	if legacy := tx.raw[0] >= 0x80; legacy {
		return list
	}
	return append([]byte{tx.raw[0]}, list...)
}

// matchRawReceipts verifies the receipts of a block in which a new type has other fields. It takes the bytes of such a
// receipt from the endpoint, and checks that they contain exactly the logs of its JSON.
func (b *block) matchRawReceipts(encoded, raw encodedList) bool {
	if len(raw) != len(encoded) {
		return false
	}
	for i, tx := range b.txs {
		if len(raw[i]) == 0 || bytes.Equal(raw[i], encoded[i]) || tx.decode() != nil {
			continue
		}
		want, _, _ := rlp.SplitList(tx.receipt.logs)
		if logs, ok := appendLogs(nil, raw[i][1:], 0); !ok || !bytes.Equal(logs, want) {
			return false
		}
		if encoded[i] = raw[i]; i+1 < len(b.txs) { // The sum up to this receipt is unknown.
			next := b.txs[i+1].receipt
			next.gasUsed = uint64(next.GasUsed)
		}
	}
	return encoded.root() == b.full.ReceiptHash
}

// appendLogs appends the logs in a sequence of RLP values. It looks into lists, because a transaction with several calls
// may keep the logs of each apart.
func appendLogs(logs, values []byte, depth int) (_ []byte, ok bool) {
	const maxDepth = 8
	for len(values) > 0 {
		kind, content, rest, err := rlp.Split(values)
		switch value := values[:len(values)-len(rest)]; {
		case err != nil || depth > maxDepth:
			return nil, false
		case kind != rlp.List:
		case rlp.DecodeBytes(value, new(types.Log)) == nil:
			logs = append(logs, value...)
		default:
			if logs, ok = appendLogs(logs, content, depth+1); !ok {
				return nil, false
			}
		}
		values = rest
	}
	return logs, true
}
