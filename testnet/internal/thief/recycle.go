package thief

import (
	"github.com/btcsuite/btcd/txscript"
	"github.com/btcsuite/btcd/wire"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
)

const passFeeSats = 1000

// Pass spends the first output of a transaction, which pays one of the cluster's P2WPKH addresses on
// regtest, to another address. Thieves who pass stolen coins through their own deposit address make
// them look like new deposits.
func (t *Thieves) Pass(s *ledger.State, from *wire.MsgTx, at ledger.Watch, to string) (*wire.MsgTx, error) {
	key, err := t.Key(s, at)
	if err != nil {
		return nil, err
	}
	script, err := address.ScriptOf(address.Regtest, to)
	if err != nil {
		return nil, err
	}
	coin, tx := from.TxOut[0], wire.NewMsgTx(2)
	tx.AddTxIn(wire.NewTxIn(&wire.OutPoint{Hash: from.TxHash()}, nil, nil))
	tx.AddTxOut(wire.NewTxOut(coin.Value-passFeeSats, script))
	hashes := txscript.NewTxSigHashes(tx, txscript.NewCannedPrevOutputFetcher(coin.PkScript, coin.Value))
	tx.TxIn[0].Witness, err = txscript.WitnessSignature(tx, hashes, 0, coin.Value, coin.PkScript, txscript.SigHashAll, key, true)
	return tx, err
}
