package guardian

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/btcsuite/btcd/blockchain"
	"github.com/btcsuite/btcd/btcutil"
	"github.com/btcsuite/btcd/chaincfg"
	"github.com/btcsuite/btcd/chaincfg/chainhash"
	"github.com/btcsuite/btcd/mining"
	"github.com/btcsuite/btcd/txscript"
	"github.com/btcsuite/btcd/wire"
)

// scriptChain is a Bitcoin node for tests of orders. It mines valid regtest blocks, and confirms a
// transaction at once if btcd's script engine accepts its witnesses.
type scriptChain struct {
	time    atomic.Int64 // that it reports for every block, in Unix seconds
	mu      sync.Mutex
	blocks  []*wire.MsgBlock
	heights map[string]int
	unspent map[wire.OutPoint]*wire.TxOut
	sent    []*wire.MsgTx
	down    bool
}

func newScriptChain() *scriptChain {
	genesis := chaincfg.RegressionNetParams.GenesisBlock
	return &scriptChain{
		blocks: []*wire.MsgBlock{genesis}, heights: map[string]int{genesis.BlockHash().String(): 0},
		unspent: map[wire.OutPoint]*wire.TxOut{},
	}
}

func (c *scriptChain) height() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return uint64(len(c.blocks) - 1)
}

func (c *scriptChain) mine(n uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for range n {
		c.addBlock()
	}
}

func (c *scriptChain) setDown(down bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.down = down
}

// fund confirms a transaction that pays each amount to the script.
func (c *scriptChain) fund(script []byte, sats ...uint64) chainhash.Hash {
	c.mu.Lock()
	defer c.mu.Unlock()
	tx := wire.NewMsgTx(2)
	source := chainhash.HashH(binary.BigEndian.AppendUint64(nil, uint64(len(c.blocks))))
	tx.AddTxIn(&wire.TxIn{PreviousOutPoint: wire.OutPoint{Hash: source}})
	for _, amount := range sats {
		tx.AddTxOut(wire.NewTxOut(int64(amount), script))
	}
	c.addBlock(tx)
	return tx.TxHash()
}

// holds returns the sum of the unspent outputs with that script.
func (c *scriptChain) holds(script []byte) (sats uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, out := range c.unspent {
		if bytes.Equal(out.PkScript, script) {
			sats += uint64(out.Value)
		}
	}
	return sats
}

func (c *scriptChain) accepted() []*wire.MsgTx {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.sent)
}

func (c *scriptChain) addBlock(txs ...*wire.MsgTx) {
	height := len(c.blocks)
	script, err := txscript.NewScriptBuilder().AddInt64(int64(height)).AddInt64(0).Script()
	if err != nil {
		panic(err)
	}
	coinbase := wire.NewMsgTx(2)
	coinbase.AddTxIn(&wire.TxIn{PreviousOutPoint: wire.OutPoint{Index: wire.MaxPrevOutIndex}, SignatureScript: script})
	coinbase.AddTxOut(wire.NewTxOut(0, []byte{txscript.OP_TRUE}))
	all := []*btcutil.Tx{btcutil.NewTx(coinbase)}
	for _, tx := range txs {
		all = append(all, btcutil.NewTx(tx))
		for _, in := range tx.TxIn {
			delete(c.unspent, in.PreviousOutPoint)
		}
		for i, out := range tx.TxOut {
			c.unspent[wire.OutPoint{Hash: *all[len(all)-1].Hash(), Index: uint32(i)}] = out
		}
	}
	mining.AddWitnessCommitment(all[0], all)
	all[0] = btcutil.NewTx(coinbase)
	parent := c.blocks[height-1]
	block := &wire.MsgBlock{Header: parent.Header, Transactions: append([]*wire.MsgTx{coinbase}, txs...)}
	block.Header.PrevBlock, block.Header.MerkleRoot = parent.BlockHash(), blockchain.CalcMerkleRoot(all, false)
	for blockchain.CheckProofOfWork(btcutil.NewBlock(block), chaincfg.RegressionNetParams.PowLimit) != nil {
		block.Header.Nonce++
	}
	c.blocks, c.heights[block.BlockHash().String()] = append(c.blocks, block), height
}

func (c *scriptChain) accept(tx *wire.MsgTx) error {
	spent, fee := txscript.NewMultiPrevOutFetcher(nil), int64(0)
	for _, in := range tx.TxIn {
		out, ok := c.unspent[in.PreviousOutPoint]
		if !ok {
			return fmt.Errorf("no output %s", in.PreviousOutPoint)
		}
		spent.AddPrevOut(in.PreviousOutPoint, out)
		fee += out.Value
	}
	for _, out := range tx.TxOut {
		if fee -= out.Value; out.Value < 546 && !txscript.IsNullData(out.PkScript) {
			return errors.New("dust")
		}
	}
	if size := (blockchain.GetTransactionWeight(btcutil.NewTx(tx)) + 3) / 4; fee < size {
		return fmt.Errorf("%d sats do not pay for %d vB", fee, size)
	}
	hashes := txscript.NewTxSigHashes(tx, spent)
	for i, in := range tx.TxIn {
		out := c.unspent[in.PreviousOutPoint]
		engine, err := txscript.NewEngine(out.PkScript, tx, i, txscript.StandardVerifyFlags, nil, hashes, out.Value, spent)
		if err == nil {
			err = engine.Execute()
		}
		if err != nil {
			return err
		}
	}
	c.sent = append(c.sent, tx)
	c.addBlock(tx)
	return nil
}

func (c *scriptChain) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var call struct {
		Method string
		Params []any
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := json.NewDecoder(r.Body).Decode(&call); err != nil || c.down {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	result, err := c.answer(call.Method, call.Params)
	var problem any
	if err != nil {
		problem = map[string]any{"code": -26, "message": err.Error()}
	}
	_ = json.NewEncoder(w).Encode(map[string]any{"result": result, "error": problem, "id": 1})
}

func (c *scriptChain) answer(method string, params []any) (any, error) {
	switch method {
	case "getbestblockhash":
		return c.blocks[len(c.blocks)-1].BlockHash().String(), nil
	case "getblockheader":
		return map[string]int{"height": c.heights[params[0].(string)], "time": int(c.time.Load())}, nil
	case "getblockhash":
		if height := int(params[0].(float64)); height < len(c.blocks) {
			return c.blocks[height].BlockHash().String(), nil
		}
	case "getblock":
		var raw bytes.Buffer
		err := c.blocks[c.heights[params[0].(string)]].Serialize(&raw)
		return hex.EncodeToString(raw.Bytes()), err
	case "gettxout":
		op, err := wire.NewOutPointFromString(fmt.Sprintf("%v:%v", params[0], params[1]))
		if err != nil || c.unspent[*op] == nil {
			return nil, err
		}
		return map[string]float64{"value": btcutil.Amount(c.unspent[*op].Value).ToBTC()}, nil
	case "sendrawtransaction":
		tx := &wire.MsgTx{}
		if err := tx.Deserialize(hex.NewDecoder(bytes.NewBufferString(params[0].(string)))); err != nil {
			return nil, err
		}
		return tx.TxHash().String(), c.accept(tx)
	}
	return nil, fmt.Errorf("cannot answer %s %v", method, params)
}
