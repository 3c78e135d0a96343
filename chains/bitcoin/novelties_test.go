package bitcoin

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"math"
	"slices"
	"testing"

	"github.com/btcsuite/btcd/blockchain"
	"github.com/btcsuite/btcd/btcutil"
	"github.com/btcsuite/btcd/chaincfg"
	"github.com/btcsuite/btcd/txscript"
	"github.com/btcsuite/btcd/wire"

	"github.com/coffer-network/coffer/chains/chaintest"
)

// Novelties implements chaintest.Novel. A soft fork gives a meaning to what is valid but nonstandard today, so a miner
// includes such transactions without relaying them.
func (w *regtest) Novelties() map[string]func(*testing.T, chaintest.Batch, string) {
	// spend pays to a script, and spends that output with a witness in a transaction that change may alter.
	spend := func(script []byte, witness wire.TxWitness, change func(*wire.MsgTx)) func(*testing.T, chaintest.Batch, string) {
		return func(t *testing.T, _ chaintest.Batch, _ string) {
			first, second := wire.NewMsgTx(2), wire.NewMsgTx(2)
			first.AddTxIn(wire.NewTxIn(&w.coins[0], nil, nil))
			first.AddTxOut(wire.NewTxOut(faucetCoin, script))
			w.coins = w.coins[1:]
			w.signInput(t, first, w.key, faucetCoin)
			second.AddTxIn(wire.NewTxIn(&wire.OutPoint{Hash: first.TxHash()}, nil, witness))
			second.AddTxOut(wire.NewTxOut(0, bytes.Repeat([]byte{txscript.OP_RETURN}, 30)))
			change(second)
			w.mineByHand(t, first, second)
		}
	}
	future := slices.Concat([]byte{txscript.OP_16, 40}, bytes.Repeat([]byte{1}, 40))
	hash := sha256.Sum256([]byte{txscript.OP_TRUE})
	anybody, proof := append([]byte{txscript.OP_0, 32}, hash[:]...), wire.TxWitness{{txscript.OP_TRUE}}
	return map[string]func(*testing.T, chaintest.Batch, string){
		"WitnessVersion16": spend(future, wire.TxWitness{{}, make([]byte, 33), {txscript.TaprootAnnexTag}}, func(*wire.MsgTx) {}),
		"ManyWitnessItems": spend(future, make(wire.TxWitness, 600_000), func(*wire.MsgTx) {}),
		"LargeWitnessItem": spend(future, wire.TxWitness{make([]byte, 3_900_000)}, func(*wire.MsgTx) {}),
		"BoundaryValues": spend(anybody, proof, func(tx *wire.MsgTx) {
			tx.Version, tx.LockTime = math.MinInt32, math.MaxUint32
			for _, script := range [][]byte{nil, {txscript.OP_PUSHDATA4}, {txscript.OP_0, 20}, {txscript.OP_1, 32}, make([]byte, 500_000)} {
				tx.AddTxOut(wire.NewTxOut(1, script))
			}
		}),
	}
}

func (w *regtest) mineByHand(t *testing.T, txs ...*wire.MsgTx) {
	t.Helper()
	best, err := w.chain(t).Best(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	msg := w.emptyBlock(t, w.block(t, best)).MsgBlock()
	coinbase, nonce := msg.Transactions[0], make([]byte, 32)
	msg.Transactions = append(msg.Transactions, txs...)
	root := blockchain.CalcMerkleRoot(btcutil.NewBlock(msg).Transactions(), true)
	commitment := sha256.Sum256(slices.Concat(root[:], nonce))
	commitment = sha256.Sum256(commitment[:])
	coinbase.TxIn[0].Witness = wire.TxWitness{nonce}
	coinbase.AddTxOut(wire.NewTxOut(0, slices.Concat(blockchain.WitnessMagicBytes, commitment[:])))
	msg.Header.MerkleRoot = blockchain.CalcMerkleRoot(btcutil.NewBlock(msg).Transactions(), false)
	for blockchain.CheckProofOfWork(btcutil.NewBlock(msg), chaincfg.RegressionNetParams.PowLimit) != nil {
		msg.Header.Nonce++
	}
	var b bytes.Buffer
	if err := msg.Serialize(&b); err != nil {
		t.Fatal(err)
	}
	var refused *string
	if err := w.rpc.call(t.Context(), &refused, "submitblock", hex.EncodeToString(b.Bytes())); err != nil {
		t.Fatal(err)
	} else if refused != nil {
		t.Fatalf("the block is rejected: %s", *refused)
	}
}

func TestNovelties(t *testing.T) {
	eachBackend(t, func(t *testing.T, w *regtest) { chaintest.RunNovelties(t, w) })
}
