package address

import (
	"fmt"

	"github.com/btcsuite/btcd/chaincfg/chainhash"
	"github.com/decred/dcrd/dcrec/secp256k1/v4"
)

// Taproot returns the Bitcoin chain with P2TR addresses, which one BIP-340 signature spends and
// which have no script path (BIP-86).
func (c Chain) Taproot() Chain {
	c.Key = KeyBIP340
	c.signer = func(network string, pub []byte) (string, error) {
		script, err := TaprootScript(pub)
		if err != nil {
			return "", err
		}
		return AddressOf(network, script)
	}
	return c
}

// DeriveTaproot returns the child of masterPub at p that signs for a P2TR output. With
//
//	P = masterPub + delta·G      the internal key
//	t = H(TapTweak, x(P))        BIP-341's tweak for an output without scripts
//
// the output shows x(Q) of Q = P + t·G, for the P that has an even y. So Delta is delta + t, or
// delta − t where P's y is odd, and Pub = masterPub + Delta·G is Q or −Q: both have the same x.
func DeriveTaproot(keyID string, masterPub []byte, p Path) (Child, error) {
	var whole [32]byte
	child, err := derive(KeyBIP340, keyID, masterPub, p, func(master []byte, delta [32]byte) ([]byte, error) {
		inner, err := ChildSecp256k1(master, delta)
		if err != nil {
			return nil, err
		}
		t, err := tapTweak(inner)
		if err != nil {
			return nil, err
		}
		var d secp256k1.ModNScalar
		d.SetBytes(&delta)
		whole = d.Add(&t).Bytes()
		return ChildSecp256k1(master, whole)
	})
	if err != nil {
		return Child{}, err
	}
	child.Delta = whole
	return child, nil
}

// tapTweak returns the tweak of an output without scripts, negated if the compressed key's y is odd.
func tapTweak(inner []byte) (t secp256k1.ModNScalar, err error) {
	if t.SetByteSlice(chainhash.TaggedHash(chainhash.TagTapTweak, inner[1:])[:]) {
		return t, errNoChild
	}
	if inner[0] == secp256k1.PubKeyFormatCompressedOdd {
		t.Negate()
	}
	return t, nil
}

// TaprootScript returns the output script for a child key from DeriveTaproot.
func TaprootScript(pub []byte) ([]byte, error) {
	if len(pub) != secp256k1.PubKeyBytesLenCompressed {
		return nil, fmt.Errorf("P2TR needs a key of 33 bytes, got %d", len(pub))
	}
	if _, err := secp256k1.ParsePubKey(pub); err != nil {
		return nil, fmt.Errorf("P2TR: %w", err)
	}
	return program{kindP2TR, pub[1:]}.script(), nil
}
