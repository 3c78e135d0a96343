package demo

import (
	"bytes"
	"context"
	"encoding/hex"
	"fmt"
	"math/big"
	"slices"

	"github.com/btcsuite/btcd/btcec/v2/ecdsa"
	"github.com/btcsuite/btcd/wire"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
)

// What the demo reads from the chains, and how it finds who signed it.

// tokenPaid reads from the chain what a transaction's logs of the test token bring to an address.
func (d *demo) tokenPaid(ctx context.Context, txid string, to common.Address) (*big.Int, error) {
	r, err := d.evm.Client().TransactionReceipt(ctx, common.HexToHash(txid))
	if err != nil {
		return nil, fmt.Errorf("receipt of %s: %w", txid, err)
	}
	if r.Status != types.ReceiptStatusSuccessful {
		return nil, fmt.Errorf("%s failed on the chain", txid)
	}
	sum := new(big.Int)
	for _, l := range r.Logs {
		if l.Address == d.evm.Token() && len(l.Topics) == 3 && common.BytesToAddress(l.Topics[2].Bytes()) == to {
			sum.Add(sum, new(big.Int).SetBytes(l.Data))
		}
	}
	return sum, nil
}

// ethereumSigners finds the session whose signature the chain holds, in the records of its parties.
func (d *demo) ethereumSigners(ctx context.Context, s *Step, o *client.OutflowDetail) error {
	tx, _, err := d.evm.Client().TransactionByHash(ctx, common.HexToHash(o.TxID))
	if err != nil {
		return fmt.Errorf("transaction %s: %w", o.TxID, err)
	}
	_, r, sv := tx.RawSignatureValues()
	return d.signedBy(ctx, s, o, hex.EncodeToString(append(r.FillBytes(make([]byte, 32)), sv.FillBytes(make([]byte, 32))...)))
}

// signedBy finds who made a signature; empty: the one there is, of a chain whose blocks have none.
func (d *demo) signedBy(ctx context.Context, s *Step, o *client.OutflowDetail, sig string) error {
	txid := o.TxID
	s.TxID = &txid
	for _, np := range d.Nodes {
		rec, err := np.Client.Outflow(ctx, o.ID)
		if err != nil {
			continue // down, as in the step that kills one
		}
		for _, x := range rec.Local.Signed {
			if (x.Signature == sig || sig == "") && slices.Contains(x.Parties, np.Name) {
				s.Signers = x.Parties
				return nil
			}
		}
	}
	return fmt.Errorf("no party recorded the signature of %s", o.TxID)
}

// bitcoinPaid reads from the chain what a transaction brings an address.
func (d *demo) bitcoinPaid(ctx context.Context, txid string, to address.CAIP10) (sats int64, tx *wire.MsgTx, err error) {
	if tx, err = d.Bitcoin.RPC().Transaction(ctx, txid); err != nil {
		return 0, nil, fmt.Errorf("transaction %s: %w", txid, err)
	}
	script, err := address.ScriptOf(to.Network(), to.Address)
	for _, out := range tx.TxOut {
		if bytes.Equal(out.PkScript, script) {
			sats += out.Value
		}
	}
	return sats, tx, err
}

func (d *demo) bitcoinSigners(ctx context.Context, s *Step, o *client.OutflowDetail, tx *wire.MsgTx) error {
	w := tx.TxIn[0].Witness
	if len(w) == 1 && len(w[0]) == 64 { // of a Taproot coin
		return d.signedBy(ctx, s, o, hex.EncodeToString(w[0]))
	}
	if len(w) != 2 || len(w[0]) < 9 {
		return fmt.Errorf("%s: input 0 spends neither P2WPKH nor P2TR by its key", o.TxID)
	}
	sig, err := ecdsa.ParseDERSignature(w[0][:len(w[0])-1])
	if err != nil {
		return fmt.Errorf("%s: %w", o.TxID, err)
	}
	r, sv := sig.R(), sig.S()
	rb, sb := r.Bytes(), sv.Bytes()
	return d.signedBy(ctx, s, o, hex.EncodeToString(append(rb[:], sb[:]...)))
}
