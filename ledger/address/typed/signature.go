package typed

import (
	"encoding/base64"
	"encoding/hex"
	"errors"
	"strings"

	"github.com/btcsuite/btcd/btcutil/base58"
	"github.com/coffer-network/coffer/ledger/address"
)

// Signature converts a wallet's signature to the canonical encoding of its scheme. It accepts hex
// and base64, whether wrapped, padded or URL-safe, and expands EIP-2098's short form. Text that it
// cannot decode is returned unchanged, and Signed.Cause explains why.
func Signature(scheme, text string) string {
	s := word(text)
	switch scheme {
	case address.SchemeEIP191, address.SchemeEIP712:
		if b, ok := blob(s); ok {
			return "0x" + hex.EncodeToString(long(b))
		}
	case address.SchemeBIP137, address.SchemeBIP322:
		prefix := ""
		if len(s) > 3 && (s[:3] == "smp" || s[:3] == "ful") { // no signature begins with these bytes
			prefix, s = s[:3], s[3:]
		}
		b, ok := blob(s)
		if !ok {
			break
		}
		if prefix == "" && scheme == address.SchemeBIP322 && isTransaction(b) {
			prefix = "ful" // Wallets from before BIP-322 1.0 omit the prefix.
		}
		return prefix + base64.StdEncoding.EncodeToString(b)
	case address.SchemeSolana, address.SchemeSolanaV0, address.SchemeSolanaV1, address.SchemeSolanaLedger:
		if b := base58.Decode(cut(s)); len(b) == 64 {
			return s
		}
		if b, ok := blob(s); ok && len(b) == 64 {
			return base58.Encode(b)
		}
	case address.SchemeICEd25519, address.SchemeICSecp256k1:
		if b, ok := blob(s); ok {
			return hex.EncodeToString(b)
		}
	}
	return text
}

// SignatureFor is Signature for a known address. The first byte of a BIP-137 signature gives the
// address type, and some wallets always write that of the oldest type. SignatureFor corrects it,
// and the recovered key must still match the address.
func SignatureFor(scheme, addr, text string) string {
	s := Signature(scheme, text)
	if scheme != address.SchemeBIP137 || !segwit(addr) {
		return s
	}
	b, ok := blob(s)
	if !ok || !compact(b) || b[0] > 30 {
		return s
	}
	b[0] += 4 // SegWit addresses use compressed keys.
	return base64.StdEncoding.EncodeToString(b)
}

// cut truncates s, because base58 decoding takes quadratic time.
func cut(s string) string { return s[:min(len(s), 128)] }

// isTransaction reports whether b is in BIP-322's full form, which begins with version 0 or 2 in
// four bytes. The simple form begins with a count of items, none of which is empty.
func isTransaction(b []byte) bool {
	return len(b) > 60 && (b[0] == 0 || b[0] == 2) && b[1] == 0 && b[2] == 0 && b[3] == 0
}

// blob reads bytes in hex, with or without 0x, or in any base64.
func blob(s string) ([]byte, bool) {
	if s == "" {
		return nil, false
	}
	if digits := bareHex(s); isHex(digits) && len(digits)%2 == 0 {
		b, err := hex.DecodeString(digits)
		return b, err == nil
	}
	s = strings.TrimRight(strings.NewReplacer("-", "+", "_", "/").Replace(s), "=")
	b, err := base64.RawStdEncoding.DecodeString(s)
	return b, err == nil
}

// long expands a 64-byte EIP-2098 signature to 65 bytes. The top bit of s gives v.
func long(b []byte) []byte {
	if len(b) != 64 {
		return b
	}
	out := append(append([]byte{}, b...), 27+b[32]>>7)
	out[32] &= 0x7f
	return out
}

// derEd25519 is the DER prefix of an Ed25519 key, which some identities omit.
var derEd25519 = []byte{0x30, 0x2a, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x03, 0x21, 0x00}

// PublicKey reads the DER public key of an Internet Computer identity.
func PublicKey(scheme, text string) ([]byte, error) {
	s := word(text)
	if s == "" {
		return nil, nil
	}
	b, ok := blob(s)
	if !ok {
		return nil, errors.New("publicKey must be a DER-encoded public key in hex")
	}
	return derKey(scheme, b), nil
}

// derKey adds the DER prefix to a bare Ed25519 key.
func derKey(scheme string, key []byte) []byte {
	if scheme == address.SchemeICEd25519 && len(key) == 32 {
		return append(append([]byte{}, derEd25519...), key...)
	}
	return key
}
