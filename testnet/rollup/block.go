package rollup

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"math/big"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/rlp"
	"github.com/ethereum/go-ethereum/rpc"
	"github.com/ethereum/go-ethereum/trie"
)

// rules are what differs between the modes.
type rules interface {
	// shape gives a header the rollup's form, and returns the further fields of the block's JSON object.
	shape(h *types.Header) object
	// systemTx returns the transaction with which a block begins.
	systemTx(h *types.Header, f Fees) *transaction
	// charge adds the rollup's fees to a transaction that the node has executed.
	charge(tx *transaction, h *types.Header, f Fees)
	// dataGas returns the gas, and reserve the wei, that a signed transaction needs beside its execution.
	dataGas(size int, f Fees) uint64
	reserve(size int, gas uint64, f Fees) *big.Int
}

// transaction is a mined transaction with its receipt.
type transaction struct {
	raw           []byte
	hash          common.Hash
	from          common.Address
	kind          byte
	gas, gasUsed  uint64
	status        uint64
	price         *big.Int // the effective gas price
	logs          []*types.Log
	bloom         types.Bloom
	receiptSuffix []any    // consensus fields of the receipt after the logs
	extra         *big.Int // wei that the sender pays beyond what the node took
	json, receipt object
}

// origin is a block of the node.
type origin struct {
	blockID
	header types.Header
	txs    []*transaction
}

// block is a block of the rollup.
type block struct {
	hash   common.Hash
	fields object // of its JSON object, without the transactions
	txs    []*transaction
}

// decode unmarshals one JSON text into several values.
func decode(text []byte, into ...any) error {
	for _, v := range into {
		if err := json.Unmarshal(text, v); err != nil {
			return err
		}
	}
	return nil
}

// readOrigin parses a block of the node and fetches its receipts.
func (p *Proxy) readOrigin(ctx context.Context, text json.RawMessage) (*origin, error) {
	var o origin
	var body struct{ Transactions []json.RawMessage }
	if err := decode(text, &o.blockID, &o.header, &body); err != nil || len(body.Transactions) == 0 {
		return &o, err
	}
	var receipts []json.RawMessage
	if err := p.node.CallContext(ctx, &receipts, "eth_getBlockReceipts", o.Hash); err != nil {
		return nil, err
	}
	if len(receipts) != len(body.Transactions) {
		return nil, errNodeChanged
	}
	for i := range receipts {
		var signed types.Transaction
		var sender struct{ From common.Address }
		var r types.Receipt
		tx := &transaction{}
		err := errors.Join(decode(body.Transactions[i], &signed, &sender, &tx.json), decode(receipts[i], &r, &tx.receipt))
		if err == nil {
			tx.raw, err = signed.MarshalBinary()
		}
		if err != nil {
			return nil, err
		}
		tx.hash, tx.from, tx.kind, tx.gas = signed.Hash(), sender.From, signed.Type(), signed.Gas()
		tx.gasUsed, tx.status, tx.price, tx.logs, tx.bloom = r.GasUsed, r.Status, r.EffectiveGasPrice, r.Logs, r.Bloom
		o.txs = append(o.txs, tx)
	}
	return &o, nil
}

// block builds a block of the rollup. It returns nil if there is none.
func (p *Proxy) block(ctx context.Context, ref *rpc.BlockNumberOrHash) (*block, error) {
	height, known := p.heightOf(ref)
	if !known {
		return nil, nil
	}
	var text json.RawMessage
	if err := p.node.CallContext(ctx, &text, "eth_getBlockByHash", p.chain.links[height].origin, true); err != nil {
		return nil, err
	}
	o, err := p.readOrigin(ctx, text)
	if err != nil {
		return nil, err
	}
	return p.convert(o), nil
}

// convert turns a block of the node into the rollup's. The mirror must have its parent.
func (p *Proxy) convert(o *origin) *block {
	h, height := &o.header, uint64(o.Number)
	h.BlockAccessListHash, h.SlotNumber = nil, nil // Neither rollup has Ethereum's Amsterdam fields.
	b := &block{fields: p.rules.shape(h)}
	if fees := p.feesAt(height); height > 0 {
		h.ParentHash = p.chain.links[height-1].hash
		for _, tx := range o.txs {
			p.rules.charge(tx, h, fees)
		}
		b.txs = append([]*transaction{p.rules.systemTx(h, fees)}, o.txs...)
	}
	var txs, receipts encoded
	h.GasUsed = 0
	for _, tx := range b.txs {
		h.GasUsed += tx.gasUsed
		tx.receipt.with(object{"gasUsed": hexutil.Uint64(tx.gasUsed), "cumulativeGasUsed": hexutil.Uint64(h.GasUsed)})
		fields := append([]any{tx.status, h.GasUsed, tx.bloom, tx.logs}, tx.receiptSuffix...)
		txs, receipts = append(txs, tx.raw), append(receipts, envelope(tx.kind, fields...))
	}
	h.TxHash, h.ReceiptHash = txs.root(), receipts.root()
	b.hash = h.Hash()
	for i, tx := range b.txs {
		place := object{"blockHash": b.hash, "blockNumber": o.Number, "transactionIndex": hexutil.Uint64(i)}
		for _, l := range tx.logs {
			l.BlockHash, l.TxIndex = b.hash, uint(i)
		}
		tx.json.with(place)
		tx.receipt.with(place)["logs"] = tx.logs
	}
	b.fields.with(headerFields(h)).with(object{"uncles": []any{}, "size": hexutil.Uint64(len(envelope(0, h, txs)))})
	return b
}

// headerFields returns the JSON fields that a header has.
func headerFields(h *types.Header) (fields object) {
	text, _ := json.Marshal(h) // Neither step can fail for a header.
	_ = json.Unmarshal(text, &fields)
	for name, value := range fields {
		if value == nil {
			delete(fields, name)
		}
	}
	return fields
}

// newSystemTx returns a successful transaction without a signature, value or logs.
func newSystemTx(kind byte, from, to common.Address, input []byte, fields ...any) *transaction {
	raw := envelope(kind, fields...)
	tx := &transaction{raw: raw, hash: crypto.Keccak256Hash(raw), from: from, kind: kind, status: 1, logs: []*types.Log{}}
	shared := object{"type": hexutil.Uint64(kind), "from": from, "to": to}
	tx.json = object{
		"hash": tx.hash, "input": hexutil.Bytes(input), "gas": "0x0", "gasPrice": "0x0", "nonce": "0x0", "value": "0x0", "v": "0x0", "r": "0x0", "s": "0x0",
	}.with(shared)
	tx.receipt = object{"transactionHash": tx.hash, "status": "0x1", "logsBloom": tx.bloom, "contractAddress": nil, "effectiveGasPrice": "0x0"}.with(shared)
	return tx
}

// envelope encodes a transaction or receipt as EIP-2718 prescribes: its type, unless that is zero, and an RLP list.
func envelope(kind byte, fields ...any) []byte {
	list, err := rlp.EncodeToBytes(fields)
	if err != nil {
		panic(err) // All callers pass types that RLP supports.
	}
	if kind == types.LegacyTxType {
		return list
	}
	return append([]byte{kind}, list...)
}

// encoded is a list of transactions or receipts in their consensus encoding.
type encoded [][]byte

func (e encoded) Len() int                           { return len(e) }
func (e encoded) EncodeIndex(i int, w *bytes.Buffer) { w.Write(e[i]) }
func (e encoded) root() common.Hash                  { return types.DeriveSha(e, trie.NewStackTrie(nil)) }

func num(n uint64) *big.Int { return new(big.Int).SetUint64(n) }

// word returns a number as the EVM stores it.
func word(n uint64) []byte { return common.BigToHash(num(n)).Bytes() }

// selector returns the first four bytes of a call to the function with this signature.
func selector(signature string) string { return string(crypto.Keccak256([]byte(signature))[:4]) }
