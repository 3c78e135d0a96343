package escrowwallet

import (
	"bytes"
	"encoding/hex"

	"github.com/btcsuite/btcd/btcutil/psbt"
	"github.com/btcsuite/btcd/txscript"
	"github.com/btcsuite/btcd/wire"

	"github.com/coffer-network/coffer/ledger/escrow"
)

// PSBT returns a probe, a release or an exit as a binary PSBT (BIP-174 and BIP-371) for the borrower's wallet. It
// names only the script that is spent, and holds no permit. It has no Merkle root, because OKX Wallet takes one as a
// request to sign with a tweaked key.
func PSBT(s escrow.Spend) ([]byte, error) {
	c := s.Contract
	key, err := hex.DecodeString(c.Terms.Key)
	if err != nil {
		return nil, err
	}
	packet, err := psbt.NewFromUnsignedTx(s.Tx())
	if err != nil {
		return nil, err
	}
	control, leaf := c.ControlBlock(s.Leaf), c.LeafHash(s.Leaf)
	for i, coin := range s.Coins {
		packet.Inputs[i] = psbt.PInput{
			WitnessUtxo:       wire.NewTxOut(int64(coin.Sats), c.OutputScript()),
			TaprootLeafScript: []*psbt.TaprootTapLeafScript{{ControlBlock: control, Script: c.Script(s.Leaf), LeafVersion: txscript.BaseLeafVersion}},
			// The key's origin is unknown, but Bitcoin Core's wallet looks only for keys that are listed here.
			TaprootBip32Derivation: []*psbt.TaprootBip32Derivation{{XOnlyPubKey: key, LeafHashes: [][]byte{leaf[:]}}},
			TaprootInternalKey:     control[1:33],
		}
	}
	var raw bytes.Buffer
	err = packet.Serialize(&raw)
	return raw.Bytes(), err
}
