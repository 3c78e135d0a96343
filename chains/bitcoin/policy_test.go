package bitcoin

import (
	"bytes"
	"encoding/hex"
	"testing"

	"github.com/btcsuite/btcd/txscript"
	"github.com/btcsuite/btcd/wire"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// Since releases 28 and 29, Bitcoin Core relays a version 3 transaction without a fee if its child spends its
// zero-value output and pays for both. It counts as a deposit like any other, and the zero-value output does not.
func (w *regtest) testPackageDeposit(t *testing.T) {
	_, addr := w.party(t)
	own := w.script(t, w.address(t, w.key))
	anchor := []byte{txscript.OP_1, 2, 0x4e, 0x73} // pay-to-anchor, which anyone can spend
	coin := w.coins[0]
	w.coins = w.coins[1:]

	parent := wire.NewMsgTx(3)
	parent.AddTxIn(wire.NewTxIn(&coin, nil, nil))
	parent.AddTxOut(wire.NewTxOut(600_000, w.script(t, addr)))
	parent.AddTxOut(wire.NewTxOut(0, anchor))
	parent.AddTxOut(wire.NewTxOut(faucetCoin-600_000, own))
	w.sign(t, parent, 0, map[wire.OutPoint]*wire.TxOut{coin: wire.NewTxOut(faucetCoin, own)})

	child := wire.NewMsgTx(3)
	spent := map[wire.OutPoint]*wire.TxOut{}
	for i := uint32(1); i < 3; i++ {
		at := wire.OutPoint{Hash: parent.TxHash(), Index: i}
		spent[at] = parent.TxOut[i]
		child.AddTxIn(wire.NewTxIn(&at, nil, nil))
	}
	child.AddTxOut(wire.NewTxOut(parent.TxOut[2].Value-5_000, own))
	w.sign(t, child, 1, spent)

	var raws []string
	for _, tx := range []*wire.MsgTx{parent, child} {
		var b bytes.Buffer
		if err := tx.Serialize(&b); err != nil {
			t.Fatal(err)
		}
		raws = append(raws, hex.EncodeToString(b.Bytes()))
	}
	var answer struct {
		Message string `json:"package_msg"`
	}
	if err := w.rpc.call(t.Context(), &answer, "submitpackage", raws); err != nil || answer.Message != "success" {
		t.Fatalf("package: %+v, %v", answer, err)
	}
	w.Mine(t, 1)
	c := w.chain(t)
	best, err := c.Best(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	c.param.Start = best
	o, _, err := c.Watch(t.Context(), chains.View{Watched: chains.Watch(map[string]uint64{addr: 0})}, nil)
	if err != nil || len(o.Inflows) != 1 || o.Inflows[0].Fact.ID != parent.TxHash().String()+":0" || o.Inflows[0].Fact.Amount != fixed.New(600_000) {
		t.Errorf("inflows %+v, %v", o.Inflows, err)
	}
}

// sign signs one input with the faucet's key.
func (w *regtest) sign(t *testing.T, tx *wire.MsgTx, i int, spent map[wire.OutPoint]*wire.TxOut) {
	t.Helper()
	out := spent[tx.TxIn[i].PreviousOutPoint]
	hashes := txscript.NewTxSigHashes(tx, txscript.NewMultiPrevOutFetcher(spent))
	witness, err := txscript.WitnessSignature(tx, hashes, i, out.Value, out.PkScript, txscript.SigHashAll, w.key, true)
	if err != nil {
		t.Fatal(err)
	}
	tx.TxIn[i].Witness = witness
}
