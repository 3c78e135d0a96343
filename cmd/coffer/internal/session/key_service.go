package session

import (
	"encoding/asn1"
	"encoding/base64"
	"encoding/hex"
	"math/big"
	"regexp"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/decred/dcrd/dcrec/secp256k1/v4"
)

// Key services return a plain ECDSA signature: it has no recovery ID, its s may be high, and it may be in DER or
// in separate fields. This file converts it to the forms that the ledger accepts. The caller verifies each one, so
// a wrong guess costs only time.

const (
	scalarBytes = 32
	// maxPairs bounds the verifications for one answer. A service's answer has one signature, in up to two forms.
	maxPairs = 32
)

var (
	// jsonEscapes are those that encoders apply to base64.
	jsonEscapes = strings.NewReplacer(`\/`, "/", `\u002b`, "+", `\u002B`, "+", `\u003d`, "=", `\u003D`, "=")
	// namedScalar matches the field r or s in JSON, or in a program's printed object.
	namedScalar = regexp.MustCompile(`(?i)\b([rs])["']?\s*[:=]\s*["']?([\w+/-]{40,80}=*)`)
)

// pair is an ECDSA signature.
type pair struct{ R, S *big.Int }

// canonicalSignatures returns the ledger's forms of every ECDSA signature in a text, with each recovery ID. bare is
// the text without labels.
func canonicalSignatures(namespace, text, bare string) (forms []string) {
	order := secp256k1.Params().N
	inRange := func(n *big.Int) bool { return n.Sign() > 0 && n.Cmp(order) < 0 }
	pairs := slices.DeleteFunc(pairsIn(text, bare), func(p pair) bool { return !inRange(p.R) || !inRange(p.S) })
	for _, p := range pairs[:min(len(pairs), maxPairs)] {
		if negated := new(big.Int).Sub(order, p.S); negated.Cmp(p.S) < 0 {
			p.S = negated
		}
		rs := slices.Concat(p.R.FillBytes(make([]byte, scalarBytes)), p.S.FillBytes(make([]byte, scalarBytes)))
		switch namespace {
		case address.NamespaceEthereum:
			forms = append(forms, "0x"+hex.EncodeToString(rs)+"1b", "0x"+hex.EncodeToString(rs)+"1c")
		case address.NamespaceBitcoin:
			for _, header := range []byte{31, 32, 27, 28} { // BIP-137, for a compressed and an uncompressed key
				forms = append(forms, base64.StdEncoding.EncodeToString(append([]byte{header}, rs...)))
			}
		case address.NamespaceICP:
			forms = append(forms, hex.EncodeToString(rs))
		}
	}
	return forms
}

// pairsIn returns each way to read an ECDSA signature from a text.
func pairsIn(text, bare string) []pair {
	pairs := pairsOf([]byte(text)) // OpenSSL prints DER as raw bytes.
	text = jsonEscapes.Replace(text)
	values := map[string][]*big.Int{}
	for _, field := range namedScalar.FindAllStringSubmatch(text, 2) {
		values[strings.ToLower(field[1])] = scalars(field[2])
	}
	for _, r := range values["r"] {
		for _, s := range values["s"] {
			pairs = append(pairs, pair{r, s})
		}
	}
	joined := strings.Join(strings.Fields(strings.ReplaceAll("\n"+bare, "\n0x", "\n")), "") // It may be wrapped, or have a line for each value.
	for _, word := range append(encodedWord.FindAllString(text, maxPairs), joined) {
		if b, err := hex.DecodeString(strings.TrimPrefix(word, "0x")); err == nil {
			pairs = append(pairs, pairsOf(b)...)
		} else {
			pairs = append(pairs, pairsOf(anyBase64(word))...)
		}
	}
	return pairs
}

// pairsOf reads DER, or r and s with at most one byte for the recovery ID before or after them.
func pairsOf(b []byte) (pairs []pair) {
	var der pair
	if _, err := asn1.Unmarshal(b, &der); err == nil {
		pairs = append(pairs, der)
	}
	for start := 0; len(b) <= 2*scalarBytes+1 && start+2*scalarBytes <= len(b); start++ {
		pairs = append(pairs, pair{new(big.Int).SetBytes(b[start:][:scalarBytes]), new(big.Int).SetBytes(b[start+scalarBytes:][:scalarBytes])})
	}
	return pairs
}

// scalars returns the numbers that a value may mean in hex, in decimal or in base64.
func scalars(value string) (numbers []*big.Int) {
	for _, base := range []int{16, 10} {
		if n, ok := new(big.Int).SetString(strings.TrimPrefix(value, "0x"), base); ok {
			numbers = append(numbers, n)
		}
	}
	return append(numbers, new(big.Int).SetBytes(anyBase64(value)))
}

// anyBase64 decodes either alphabet, with or without padding. It returns nil for any other text.
func anyBase64(text string) []byte {
	b, err := base64.RawStdEncoding.DecodeString(strings.NewReplacer("-", "+", "_", "/", "=", "").Replace(text))
	if err != nil {
		return nil
	}
	return b
}
