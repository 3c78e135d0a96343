package typed

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/btcsuite/btcd/btcutil/base58"
	"github.com/coffer-network/coffer/ledger/address"
)

func TestLedgerEnvelopes(t *testing.T) {
	var v struct {
		Signer, Text, LengthPrefixed string
		Accepted                     []struct{ Scheme, Envelope string }
	}
	if b, err := os.ReadFile("../testdata/ledger-envelopes.json"); err != nil || json.Unmarshal(b, &v) != nil || len(v.Accepted) == 0 {
		t.Fatalf("cannot read the envelopes: %v", err)
	}
	signer := at(t, "solana:5eykt4UsFv8P8NJdTREpY1vzqKqZKvdp", v.Signer)
	signed := func(scheme, text, signature string) Signed {
		return Signed{Scheme: scheme, Signer: signer, Text: text, Message: []byte(text), Signature: signature}
	}
	expectCause := func(s Signed, cause string) {
		t.Helper()
		if _, ok := s.Detect(); ok || !strings.Contains(s.Cause(), cause) {
			t.Errorf("%q as %q: valid %t, %q; want %q", s.Signature, s.Scheme, ok, s.Cause(), cause)
		}
	}
	for _, declared := range []string{"", address.SchemeSolana, address.SchemeSolanaV0, address.SchemeSolanaV1, address.SchemeSolanaLedger} {
		for _, want := range v.Accepted {
			s := signed(declared, v.Text, " "+want.Envelope[:80]+"\n"+want.Envelope[80:])
			got, _ := s.Detect()
			if got.Scheme != want.Scheme || !address.VerifySigner(got.Scheme, signer, []byte(v.Text), got.Signature, got.Extras) {
				t.Errorf("%s, declared as %q: detected %q", want.Scheme, declared, got.Scheme)
			}
			if n := len(s.Candidates()); n > 9 {
				t.Errorf("%s, declared as %q, has %d candidates", want.Scheme, declared, n)
			}
			if address.VerifySigner(want.Scheme, signer, []byte(v.Text), want.Envelope, got.Extras) {
				t.Errorf("the ledger itself accepts an envelope of %s", want.Scheme)
			}
			expectCause(signed(declared, v.Text+"0", want.Envelope), "a different message")
			damaged := base58.Decode(want.Envelope)
			damaged[1]++
			expectCause(signed(declared, v.Text, base58.Encode(damaged)), "does not match this signer")
		}
		for _, signature := range []string{v.LengthPrefixed, base58.Encode(base58.Decode(v.LengthPrefixed)[1:65])} {
			expectCause(signed(declared, v.Text, signature), "update the Solana app")
		}
	}
	whole := base58.Decode(v.Accepted[1].Envelope)
	for n := range whole {
		if _, ok := signed("", v.Text+"0", base58.Encode(whole[:n])).Detect(); ok {
			t.Errorf("the first %d bytes verify for another text", n)
		}
	}
}
