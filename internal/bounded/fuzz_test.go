package bounded_test

import (
	"bytes"
	"testing"

	"github.com/btcsuite/btcd/btcutil/psbt"
	"github.com/btcsuite/btcd/wire"
	"github.com/decred/dcrd/dcrec/secp256k1/v4"

	"github.com/coffer-network/coffer/internal/alloctest"
	"github.com/coffer-network/coffer/internal/bounded"
	"github.com/coffer-network/coffer/internal/fuzztest"
)

func transaction(witness wire.TxWitness) *wire.MsgTx {
	return &wire.MsgTx{TxIn: []*wire.TxIn{{Witness: witness}}, TxOut: []*wire.TxOut{{Value: 1000, PkScript: []byte{0x51}}}}
}

// What passes takes little memory, and whatever btcd writes passes.
func FuzzBitcoinTx(f *testing.F) {
	encode := func(tx *wire.MsgTx) []byte {
		var b bytes.Buffer
		_ = tx.Serialize(&b) // A buffer does not fail.
		return b.Bytes()
	}
	fuzztest.Add(f, 500, []byte("\x02\x00\x00\x00\xfe\x00\x00\x0c\x00"), encode(transaction(nil)), encode(transaction(wire.TxWitness{{1}, {2, 3}})))
	f.Fuzz(func(t *testing.T, b []byte) {
		alloctest.Within(t, 32*len(b), func() {
			if bounded.IsBitcoinTx(b, true) {
				_ = new(wire.MsgTx).Deserialize(bytes.NewReader(b))
			}
			if bounded.IsBitcoinTx(b, false) {
				_ = new(wire.MsgTx).DeserializeNoWitness(bytes.NewReader(b))
			}
		})
		valid := encode(&wire.MsgTx{
			TxIn:  []*wire.TxIn{{SignatureScript: b}, {Witness: bytes.Fields(b)}},
			TxOut: []*wire.TxOut{{PkScript: make([]byte, 0xfd)}, {PkScript: make([]byte, 1<<16)}},
		})
		if !bounded.IsBitcoinTx(valid, true) || bounded.IsBitcoinTx(valid[:len(valid)-1], true) {
			t.Error("a valid transaction is rejected, or an incomplete one is accepted")
		}
	})
}

// What passes takes little memory in btcd's decoder, and passes again after btcd has written it.
func FuzzPSBT(f *testing.F) {
	encode := func(t testing.TB, p *psbt.Packet) []byte {
		var b bytes.Buffer
		if err := p.Serialize(&b); err != nil {
			t.Fatal(err)
		}
		return b.Bytes()
	}
	key := secp256k1.PrivKeyFromBytes([]byte{1}).PubKey().SerializeCompressed()
	var seeds [][]byte
	for _, in := range []psbt.PInput{
		{NonWitnessUtxo: transaction(wire.TxWitness{{1}})},
		{WitnessUtxo: transaction(nil).TxOut[0], WitnessScript: []byte{0x51}, Bip32Derivation: []*psbt.Bip32Derivation{{PubKey: key, Bip32Path: []uint32{1}}}},
		{
			TaprootLeafScript:      []*psbt.TaprootTapLeafScript{{ControlBlock: append([]byte{0xc0}, key[1:]...), Script: []byte{0x51}, LeafVersion: 0xc0}},
			TaprootScriptSpendSig:  []*psbt.TaprootScriptSpendSig{{XOnlyPubKey: key[1:], LeafHash: key[1:], Signature: bytes.Repeat(key[1:], 2)}},
			TaprootBip32Derivation: []*psbt.TaprootBip32Derivation{{XOnlyPubKey: key[1:], LeafHashes: [][]byte{key[1:]}, Bip32Path: []uint32{1}}},
		},
	} {
		b := encode(f, &psbt.Packet{UnsignedTx: transaction(nil), Inputs: []psbt.PInput{in}, Outputs: []psbt.POutput{{}}})
		if _, err := psbt.NewFromRawBytes(bytes.NewReader(b), false); err != nil || !bounded.IsPSBT(b) {
			f.Fatalf("the seed %x is rejected (%v)", b, err)
		}
		seeds = append(seeds, b)
	}
	fuzztest.Add(f, 1500, seeds...)
	// btcd panics on a derivation without a fingerprint, and on a number of leaf hashes whose size overflows.
	hashes := []byte{0xff, 0, 0, 0, 0, 0, 0, 0, 8}
	for _, p := range []psbt.Packet{
		{Inputs: []psbt.PInput{{Unknowns: []*psbt.Unknown{{Key: append([]byte{0x06}, key...)}}}}, Outputs: []psbt.POutput{{}}},
		{Inputs: []psbt.PInput{{Unknowns: []*psbt.Unknown{{Key: append([]byte{0x16}, key[1:]...), Value: hashes}}}}, Outputs: []psbt.POutput{{}}},
		{Inputs: []psbt.PInput{{}}, Outputs: []psbt.POutput{{Unknowns: []*psbt.Unknown{{Key: append([]byte{0x02}, key...)}}}}},
		{Inputs: []psbt.PInput{{}}, Outputs: []psbt.POutput{{Unknowns: []*psbt.Unknown{{Key: append([]byte{0x07}, key[1:]...), Value: hashes}}}}},
	} {
		p.UnsignedTx = transaction(nil)
		f.Add(encode(f, &p))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if !bounded.IsPSBT(b) {
			return
		}
		var p *psbt.Packet
		var err error
		alloctest.Within(t, 256*len(b), func() { p, err = psbt.NewFromRawBytes(bytes.NewReader(b), false) })
		if err == nil && !bounded.IsPSBT(encode(t, p)) {
			t.Error("btcd's encoding of an accepted PSBT is rejected")
		}
	})
}
