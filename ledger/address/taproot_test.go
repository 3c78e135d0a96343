package address

import (
	"bytes"
	"encoding/hex"
	"testing"

	"github.com/btcsuite/btcd/txscript"
	"github.com/decred/dcrd/dcrec/secp256k1/v4"
)

// TestTaprootOutputs: BIP-86's own example, whose key has an even y as all that are written
// without one.
func TestTaprootOutputs(t *testing.T) {
	inner := unhex(t, "02cc8a4bc64d897bddc5fbc2f670f7a8ba0b386779106cf1223c6fc5d7cd6fc115")
	tweak, err := tapTweak(inner)
	if err != nil {
		t.Fatal(err)
	}
	out, err := ChildSecp256k1(inner, tweak.Bytes())
	if err != nil {
		t.Fatal(err)
	}
	script, err := TaprootScript(out)
	if err != nil || hex.EncodeToString(script) != "5120a60869f0dbcf1dc659c9cecbaf8050135ea9e8cdc487053f1dc6880949dc684c" {
		t.Errorf("script %x (%v)", script, err)
	}
	if a, err := AddressOf(Mainnet, script); err != nil || a != "bc1p5cyxnuxmeuwuvkwfem96lqzszd02n6xdcjrs20cac6yqjjwudpxqkedrcr" {
		t.Errorf("address %s (%v)", a, err)
	}
	for _, pub := range [][]byte{nil, out[1:], append([]byte{2}, bytes.Repeat([]byte{0xff}, 32)...)} {
		if _, err := TaprootScript(pub); err == nil {
			t.Errorf("a script that nobody can spend, of %x", pub)
		}
	}
}

// TestDeriveTaproot checks that the address matches the one that other code derives for the path's key,
// that a single tweak leads from the master key to the output key, and that the master secret can spend
// the output. All parities occur.
func TestDeriveTaproot(t *testing.T) {
	met := map[[3]bool]bool{}
	btc := ChainOf(ChainBTC).Taproot()
	regtest, err := BitcoinChain(Regtest)
	if err != nil {
		t.Fatal(err)
	}
	for i := range 64 {
		master := secp256k1.PrivKeyFromBytes(bytes.Repeat([]byte{byte(1 + i%2)}, 32))
		pub := master.PubKey().SerializeCompressed()
		p := Path{Chain: ChainBTC, Role: RoleMinter, Subaccount: [32]byte{31: byte(i)}}
		inner, err := Derive(KeyBIP340, "k", pub, p)
		if err != nil {
			t.Fatal(err)
		}
		child, at, err := btc.Derive(regtest, "k", pub, p)
		if err != nil {
			t.Fatal(err)
		}
		if want, err := P2TR(Regtest, inner.Pub); err != nil || at != want {
			t.Fatalf("%d: address %s, want %s (%v)", i, at, want, err)
		}
		key, err := secp256k1.ParsePubKey(inner.Pub)
		if err != nil {
			t.Fatal(err)
		}
		out := txscript.ComputeTaprootKeyNoScript(key).SerializeCompressed()
		var d secp256k1.ModNScalar
		d.SetBytes(&child.Delta)
		secret := secp256k1.NewPrivateKey(d.Add(&master.Key))
		if got := secret.PubKey().SerializeCompressed(); !bytes.Equal(got, child.Pub) || !bytes.Equal(got[1:], out[1:]) || child.Path != p {
			t.Fatalf("%d: key %x of the tweak, %x of the child, %x of the output", i, got, child.Pub, out)
		}
		met[[3]bool{pub[0] == 3, inner.Pub[0] == 3, child.Pub[0] == 3}] = true
	}
	if len(met) < 4 {
		t.Errorf("only parities %v occurred", met)
	}
}
