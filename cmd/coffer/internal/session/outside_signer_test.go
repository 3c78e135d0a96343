package session

import (
	"encoding/base64"
	"encoding/json"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/decred/dcrd/dcrec/secp256k1/v4"
	"github.com/decred/dcrd/dcrec/secp256k1/v4/ecdsa"
	"github.com/spf13/cobra"
)

func TestPastedSignatures(t *testing.T) {
	const message, signer = "A request\n\nAction: Cancel", "bc1qw508d6qejxtdg4y5r3zarvary0c5xw7kv8f3t4"
	sign := func(key byte, text string) string {
		digest := address.BIP137Digest([]byte(text))
		return base64.StdEncoding.EncodeToString(ecdsa.SignCompact(secp256k1.PrivKeyFromBytes([]byte{key}), digest[:], true))
	}
	pasting := func(text string) *OutsideSigner {
		s := &Session{Cmd: new(cobra.Command)}
		s.Cmd.SetIn(strings.NewReader(text))
		s.Cmd.SetErr(io.Discard)
		return s.NewOutsideSigner(address.CAIP10{Namespace: address.NamespaceBitcoin, Reference: "000000000019d6689c085ae165831e93", Address: signer}, "")
	}
	good := sign(1, message)
	wrapped := good[:64] + "\r\n" + good[64:]
	for _, text := range []string{
		good, "\n  \"" + good + "\" ", wrapped, "Signing...\n" + good,
		"address: " + signer + "\nSignature: " + wrapped,
		"{\n  \"sig\": \"" + strings.ReplaceAll(good, "/", `\/`) + "\",\n  \"version\": 2\n}",
		"-----BEGIN BITCOIN SIGNED MESSAGE-----\n" + message + "\n-----BEGIN SIGNATURE-----\n" + signer + "\n" + wrapped + "\n-----END BITCOIN SIGNED MESSAGE-----",
	} {
		o := pasting(text + "\nnext")
		if got, err := o.Sign(message); err != nil || got != good || o.Scheme() != address.SchemeBIP137 {
			t.Errorf("%q: %s %q, %v", text, o.Scheme(), got, err)
		}
		if o.s.input.Scan(); o.s.input.Text() != "next" {
			t.Errorf("%q: the next line is %q", text, o.s.input.Text())
		}
	}
	for text, cause := range map[string]string{
		"":                                       "ended without a signature",
		good[:40]:                                "copy it again",
		sign(2, message):                         "was made by the key of",
		sign(1, message+"\n"):                    "with a trailing newline",
		strings.Repeat("abandon ", 11) + "about": "recovery phrase",
		strings.Repeat("a", maxAnswerBytes):      "too long",
	} {
		if _, err := pasting(text).Sign(message); err == nil || !strings.Contains(err.Error(), cause) || strings.Contains(err.Error(), "abandon") {
			t.Errorf("%.100q: %v; want %q", text, err, cause)
		}
	}
}

func TestPastedLedgerEnvelopes(t *testing.T) {
	var v struct {
		Signer, Text, LengthPrefixed string
		Accepted                     []struct{ Scheme, Envelope string }
	}
	if b, err := os.ReadFile("../../../../ledger/address/testdata/ledger-envelopes.json"); err != nil || json.Unmarshal(b, &v) != nil {
		t.Fatalf("cannot read the envelopes: %v", err)
	}
	signer := address.CAIP10{Namespace: address.NamespaceSolana, Reference: "5eykt4UsFv8P8NJdTREpY1vzqKqZKvdp", Address: v.Signer}
	for _, want := range v.Accepted {
		for _, text := range []string{want.Envelope, `{"signature": "` + want.Envelope + `"}`, "Signature: " + want.Envelope[:90] + "\n" + want.Envelope[90:]} {
			got, err := (&answer{text: text}).signature(signer, v.Text)
			if err != nil || !address.VerifySigner(want.Scheme, signer, []byte(v.Text), got.Signature, got.Extras) || got.Scheme != want.Scheme {
				t.Errorf("%q: %s, %v", text, got.Scheme, err)
			}
		}
	}
	if _, err := (&answer{text: v.LengthPrefixed}).signature(signer, v.Text); err == nil || !strings.Contains(err.Error(), "update the Solana app") {
		t.Errorf("with a length prefix: %v", err)
	}
}
