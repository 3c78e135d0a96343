package bitcoin

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/btcsuite/btcd/blockchain"
	"github.com/btcsuite/btcd/btcutil"
	"github.com/btcsuite/btcd/chaincfg"
	"github.com/btcsuite/btcd/chaincfg/chainhash"
	"github.com/btcsuite/btcd/txscript"
	"github.com/btcsuite/btcd/wire"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger"
)

// rented is a hosted endpoint that has a block of one megabyte every ten minutes, and counts its requests.
type rented struct {
	now    time.Duration
	hashes []chainhash.Hash
	blocks map[chainhash.Hash]string
	height map[chainhash.Hash]int

	txs map[int]*wire.MsgTx // by height; if set, blocks are small

	requests, bytes, downloads int
}

const (
	spacing = 10 * time.Minute
	before  = 20 // blocks that exist when the test begins
)

func (w *rented) grow() {
	params := &chaincfg.RegressionNetParams
	if len(w.hashes) == 0 {
		w.hashes, w.blocks, w.height = []chainhash.Hash{*params.GenesisHash}, map[chainhash.Hash]string{}, map[chainhash.Hash]int{}
	}
	for n := len(w.hashes); n <= before+int(w.now/spacing); n++ {
		height, err := txscript.NewScriptBuilder().AddInt64(int64(n)).AddData(binary.BigEndian.AppendUint32(nil, uint32(n))).Script()
		if err != nil {
			panic(err)
		}
		tx := wire.NewMsgTx(2)
		tx.AddTxIn(&wire.TxIn{PreviousOutPoint: wire.OutPoint{Index: wire.MaxPrevOutIndex}, SignatureScript: height})
		txs := []*btcutil.Tx{btcutil.NewTx(tx)}
		if w.txs == nil {
			tx.AddTxOut(&wire.TxOut{PkScript: append([]byte{txscript.OP_RETURN}, make([]byte, 900_000)...)})
		} else if other := w.txs[n]; other != nil {
			txs = append(txs, btcutil.NewTx(other))
			nonce, root := make([]byte, blockchain.CoinbaseWitnessDataLen), blockchain.CalcMerkleRoot(txs, true)
			tx.TxIn[0].Witness = wire.TxWitness{nonce}
			tx.AddTxOut(&wire.TxOut{PkScript: slices.Concat(blockchain.WitnessMagicBytes, chainhash.DoubleHashB(append(root[:], nonce...)))})
			txs[0] = btcutil.NewTx(tx)
		}
		b := wire.NewMsgBlock(&wire.BlockHeader{
			Version: 4, PrevBlock: w.hashes[n-1], MerkleRoot: blockchain.CalcMerkleRoot(txs, false), Bits: params.PowLimitBits, Timestamp: time.Unix(int64(1_700_000_000+600*n), 0),
		})
		for _, tx := range txs {
			b.Transactions = append(b.Transactions, tx.MsgTx())
		}
		for blockchain.CheckProofOfWork(btcutil.NewBlock(b), params.PowLimit) != nil {
			b.Header.Nonce++
		}
		var raw bytes.Buffer
		if err := b.Serialize(&raw); err != nil {
			panic(err)
		}
		hash := b.BlockHash()
		w.hashes, w.blocks[hash], w.height[hash] = append(w.hashes, hash), hex.EncodeToString(raw.Bytes()), n
	}
}

func (w *rented) ServeHTTP(rw http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	var call struct {
		Method string
		Params []json.RawMessage
	}
	if err := json.Unmarshal(body, &call); err != nil {
		http.Error(rw, err.Error(), http.StatusBadRequest)
		return
	}
	w.grow()
	var hash chainhash.Hash
	var height int
	if len(call.Params) > 0 && json.Unmarshal(call.Params[0], &height) != nil {
		var text string
		_ = json.Unmarshal(call.Params[0], &text)
		_ = chainhash.Decode(&hash, text)
	}
	var result any
	switch call.Method {
	case "getbestblockhash":
		result = w.hashes[len(w.hashes)-1].String()
	case "getblockhash":
		result = w.hashes[height].String()
	case "getblockheader":
		result = map[string]any{"height": w.height[hash], "hash": hash.String(), "previousblockhash": hash.String(), "time": 1, "bits": "207fffff"}
	case "getblock":
		result = w.blocks[hash]
		w.downloads++
	}
	text, _ := json.Marshal(map[string]any{"id": 1, "result": result, "error": nil})
	w.requests, w.bytes = w.requests+1, w.bytes+len(body)+len(text)
	_, _ = rw.Write(text)
}

// Providers charge by the request, so a day of following the chain must stay within a budget.
func TestRequestsADay(t *testing.T) {
	series.LongTest(t, "follows four hours of blocks")
	if testing.Short() {
		t.Skip("four hours of blocks")
	}
	const span = 4 * time.Hour
	for _, accounts := range []int{0, 1000} {
		w := &rented{}
		srv := httptest.NewServer(w)
		defer srv.Close()
		c, err := New(Config{URL: srv.URL, Chain: ledger.ChainParam{Name: "btc", CAIP2: "bip122:0f9188f13cb7b2c71f2a335e3a4fc328", Start: 1, Final: 6}})
		if err != nil {
			t.Fatal(err)
		}
		list := chains.Watch(nil)
		for n := range 2*accounts + 2 {
			list.Add(fmt.Sprint(n), 0)
		}
		var cur chains.Cursor
		var pace chains.Pace
		for began := false; w.now < span; {
			o, next, err := c.Watch(t.Context(), chains.View{Watched: list}, cur)
			if err != nil {
				t.Fatal(err)
			}
			if cur = next; o.Behind == 0 && !began {
				began, w.requests, w.bytes = true, 0, 0
			}
			w.now += pace.Next(time.Unix(0, int64(w.now)), o, nil)
		}
		a := int(24 * time.Hour / span)
		t.Logf("%d accounts: %d requests a day, %d MB", accounts, a*w.requests, a*w.bytes>>20)
		if most := 10_000; a*w.requests > most {
			t.Errorf("more than %d", most)
		}
	}
}
