package demo

import (
	"bytes"
	"context"
	"fmt"

	"github.com/btcsuite/btcd/txscript"
	"github.com/btcsuite/btcd/wire"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/testnet"
	"github.com/coffer-network/coffer/testnet/host"
)

// walletFeeSats is the network fee that a custodian's wallet pays.
const walletFeeSats = 1_000

// holder is a custodian, with a wallet that has one coin.
type holder struct {
	*person
	bitcoin *testnet.Bitcoin
	wallet  *client.Wallet

	coin    *wire.OutPoint
	sats    int64
	script  []byte
	spentIn string
}

// holder opens a custodian's account, and sends its collateral.
func (d *demo) holder(ctx context.Context) (_ *holder, err error) {
	h := &holder{bitcoin: d.Bitcoin}
	h.person, err = d.person(ctx, func(w *client.Wallet) client.Signer {
		h.wallet = w
		return w.SignerBTC()
	})
	if err == nil {
		_, err = d.fundToken(ctx, h.person, client.Supply, custodianUSDT)
	}
	return h, err
}

// awaitPhase waits until the placement is in a phase, or has ended if that is empty.
func (h *holder) awaitPhase(ctx context.Context, phase string) (p client.Placement, _ error) {
	err := host.Poll(ctx, func() (bool, error) {
		a, err := h.Account(ctx, h.account)
		if p = (client.Placement{}); err == nil && a.Placement != nil {
			p = *a.Placement
		}
		host.Reached(ctx, "placement", h.account, p.Phase)
		return err == nil && p.Phase == phase, nil
	})
	return p, err
}

// awaitCoin waits until the coin is kept, and checks on the chain that it is this wallet's.
func (h *holder) awaitCoin(ctx context.Context) error {
	p, err := h.awaitPhase(ctx, client.PlacementKept)
	if err != nil {
		return err
	}
	if h.coin, err = wire.NewOutPointFromString(p.Outpoint); err != nil {
		return err
	}
	tx, err := h.bitcoin.RPC().Transaction(ctx, h.coin.Hash.String())
	if err != nil {
		return err
	}
	h.script, err = address.ScriptOf(address.Regtest, h.signer.ID().Address)
	if h.sats = units(p.Amount); err == nil && (int(h.coin.Index) >= len(tx.TxOut) || tx.TxOut[h.coin.Index].Value != h.sats || !bytes.Equal(tx.TxOut[h.coin.Index].PkScript, h.script)) {
		err = fmt.Errorf("the chain does not show %d sat at the custodian's address in %s", h.sats, p.Outpoint)
	}
	return err
}

// pay spends the coin, and keeps the change.
func (h *holder) pay(ctx context.Context, to string, sats int64) error {
	script, err := address.ScriptOf(address.Regtest, to)
	if err != nil {
		return err
	}
	tx := wire.NewMsgTx(2)
	tx.AddTxIn(wire.NewTxIn(h.coin, nil, nil))
	tx.AddTxOut(wire.NewTxOut(sats, script))
	tx.AddTxOut(wire.NewTxOut(h.sats-sats-walletFeeSats, h.script))
	hashes := txscript.NewTxSigHashes(tx, txscript.NewCannedPrevOutputFetcher(h.script, h.sats))
	if tx.TxIn[0].Witness, err = txscript.WitnessSignature(tx, hashes, 0, h.sats, h.script, txscript.SigHashAll, h.wallet.BitcoinKey(), true); err != nil {
		return err
	}
	sent, err := h.bitcoin.RPC().Send(ctx, tx)
	h.spentIn = sent.String()
	return err
}
