package typed

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"strings"
	"testing"

	"github.com/btcsuite/btcd/btcutil/base58"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/decred/dcrd/dcrec/secp256k1/v4/ecdsa"
)

func TestDetect(t *testing.T) {
	edKey := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	pub := edKey[ed25519.SeedSize:]
	solana := at(t, "solana:5eykt4UsFv8P8NJdTREpY1vzqKqZKvdp", base58.Encode(pub))
	envelope := func(scheme, header string) Signed {
		return Signed{Scheme: scheme, Signer: solana, Signature: base58.Encode(ed25519.Sign(edKey, []byte(header+request)))}
	}
	prefix, domain, length := "\xffsolana offchain", strings.Repeat("\x00", 32), string([]byte{byte(len(request)), 0})
	bitcoin, err := address.P2WPKH(address.Regtest, key("ann").PubKey().SerializeCompressed())
	if err != nil {
		t.Fatal(err)
	}
	digest, principal := address.BIP137Digest([]byte(request)), sha256.Sum224(derKey(address.SchemeICEd25519, pub))
	for _, want := range []Signed{
		envelope(address.SchemeSolana, ""),
		envelope(address.SchemeSolanaV0, prefix+"\x00"+domain+"\x00\x01"+string(pub)+length),
		envelope(address.SchemeSolanaV0, prefix+"\x00"+domain+"\x01\x01"+string(pub)+length),
		envelope(address.SchemeSolanaV1, prefix+"\x01\x01"+string(pub)),
		envelope(address.SchemeSolanaLedger, prefix+"\x00\x00"+length),
		envelope(address.SchemeSolanaLedger, prefix+"\x00\x01"+length),
		{Scheme: address.SchemeBIP137, Signer: at(t, btc, bitcoin), Signature: base64.StdEncoding.EncodeToString(ecdsa.SignCompact(key("ann"), digest[:], false))},
		{
			Scheme: address.SchemeICEd25519, Signer: at(t, "icp:mainnet", address.Principal(append(principal[:], selfAuthenticating))),
			Signature: base64.StdEncoding.EncodeToString(ed25519.Sign(edKey, []byte(request))), Extras: address.Extras{PublicKeyDER: pub},
		},
	} {
		for _, declared := range append(address.Schemes(), "") {
			s := want
			s.Scheme, s.Text = declared, request
			if got, _ := s.Detect(); got.Scheme != want.Scheme || !address.VerifySigner(got.Scheme, s.Signer, []byte(request), got.Signature, got.Extras) {
				t.Errorf("%s, declared as %q: detected %q", want.Scheme, declared, got.Scheme)
			}
			s.Text += "0"
			if _, ok := s.Detect(); ok {
				t.Errorf("%s, declared as %q, verifies for another text", want.Scheme, declared)
			}
		}
	}
}
