package session

import (
	"crypto/sha256"
	"encoding/asn1"
	"encoding/base64"
	"fmt"
	"math/big"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/decred/dcrd/dcrec/secp256k1/v4"
	"github.com/decred/dcrd/dcrec/secp256k1/v4/ecdsa"
)

// plainSignature signs a digest with a small private key, and returns the signature with a low or a high s.
func plainSignature(key byte, digest [sha256.Size]byte, high bool) pair {
	b := ecdsa.SignCompact(secp256k1.PrivKeyFromBytes([]byte{key}), digest[:], true)
	p := pair{new(big.Int).SetBytes(b[1:33]), new(big.Int).SetBytes(b[33:])}
	if high {
		p.S.Sub(secp256k1.Params().N, p.S)
	}
	return p
}

// serviceAnswers returns a signature as key services and their tools print it.
func serviceAnswers(p pair) map[string]string {
	der, _ := asn1.Marshal(p) // Two integers always encode.
	r, s := p.R.FillBytes(make([]byte, 32)), p.S.FillBytes(make([]byte, 32))
	b64 := base64.StdEncoding.EncodeToString
	return map[string]string{
		"r and s":            fmt.Sprintf("0x%x%x\n", r, s),
		"a line each":        fmt.Sprintf("0x%x\n0x%x\n", r, s),
		"r and s in base64":  `{"kid": "https://vault.example/keys/k", "value": "` + base64.RawURLEncoding.EncodeToString(append(r, s...)) + `"}`,
		"raw DER":            string(der),
		"DER in hex":         fmt.Sprintf("%X\n", der),
		"wrapped DER":        b64(der)[:64] + "\n" + b64(der)[64:] + "\n",
		"DER in JSON":        `{"KeyId": "key/1", "Signature": "` + strings.NewReplacer("/", `\/`, "+", `\u002B`).Replace(b64(der)) + `"}`,
		"DER with a version": `{"data": {"signature": "vault:v1:` + b64(der) + `"}}`,
		"fields in hex":      fmt.Sprintf(`{"v": 27, "r": "0x%x", "s": "0x%x"}`, p.R, p.S),
		"nested fields":      fmt.Sprintf(`{"signature": {"S": "%x", "R": "%x", "yParity": "0x1"}}`, s, r),
		"fields in decimal":  fmt.Sprintf(`{"r": %d, "s": %d}`, p.R, p.S),
		"fields in base64":   fmt.Sprintf(`{"r": %q, "s": %q}`, b64(r), b64(s)),
	}
}

var plainSigners = map[address.CAIP10]func(message []byte) [sha256.Size]byte{ // The private key is 1.
	{Namespace: address.NamespaceEthereum, Reference: "1", Address: "0x7E5F4552091A69125d5DfCb7b8C2659029395Bdf"}:                               address.EIP191Digest,
	{Namespace: address.NamespaceBitcoin, Reference: "000000000019d6689c085ae165831e93", Address: "bc1qw508d6qejxtdg4y5r3zarvary0c5xw7kv8f3t4"}: address.BIP137Digest,
}

func TestSignaturesOfKeyServicesBecomeCanonical(t *testing.T) {
	for signer, digest := range plainSigners {
		for i := range 16 { // Both recovery IDs occur, with both forms of s.
			message := fmt.Sprint("A request\n\nNonce: ", i)
			p := plainSignature(1, digest([]byte(message)), i%2 == 1)
			answers := serviceAnswers(p)
			answers["a wrong recovery ID"] = fmt.Sprintf("%064x%064x25", p.R, p.S)
			for name, text := range answers {
				got, err := (&answer{text: text}).signature(signer, message)
				if err != nil || !address.VerifySigner(got.Scheme, signer, []byte(message), got.Signature, got.Extras) {
					t.Errorf("%s, %s, message %d: %q, %v", signer.Namespace, name, i, got.Signature, err)
				}
			}
		}
	}
}

func TestWrongSignaturesOfKeyServicesAreExplained(t *testing.T) {
	const message = "A request"
	for signer, digest := range plainSigners {
		for cause, p := range map[string]pair{
			"does not match this message and the key of " + signer.Address: plainSignature(2, digest([]byte(message)), true),
			"with a trailing newline":                                      plainSignature(1, digest([]byte(message+"\n")), true),
		} {
			for name, text := range serviceAnswers(p) {
				if _, err := (&answer{text: text}).signature(signer, message); err == nil || !strings.Contains(err.Error(), cause) {
					t.Errorf("%s, %s: %v; want %q", signer.Namespace, name, err, cause)
				}
			}
		}
	}
}
