package typed

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/btcsuite/btcd/btcutil"
	"github.com/btcsuite/btcd/btcutil/base58"
	"github.com/btcsuite/btcd/txscript"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/decred/dcrd/dcrec/secp256k1/v4/ecdsa"
	"golang.org/x/crypto/sha3"
)

// Signed is a wallet's signature, with what it was made for.
type Signed struct {
	Scheme    string
	Signer    address.CAIP10
	Text      string // the request
	Message   []byte // the bytes that the scheme signs: Text, except for eip712
	Typed     []byte // the bytes that eip712 signs, or nil if that scheme does not apply
	Signature string
	Extras    address.Extras
}

// LongText is the length above which hardware wallets and their software may refuse a message, or sign only part of it.
const LongText = 300

// Cause explains why a signature is invalid, as far as that can be determined, and which wallet
// setting helps. It never reports a signature as valid.
func (s Signed) Cause() string {
	if strings.TrimSpace(s.Signature) == "" {
		return "the signature is missing: paste the one that your wallet returned"
	}
	if d, ok := s.Detect(); ok && d.Scheme != s.Scheme {
		return fmt.Sprintf("the signature is valid for scheme %s, but was sent as %q: send it again with scheme %s", d.Scheme, s.Scheme, d.Scheme)
	}
	s, offchain := s.unwrapped()
	if offchain != nil && !strings.HasSuffix(string(offchain), s.Text) {
		return "the wallet signed a different message: sign it exactly as shown, without a trailing newline"
	}
	if offchain != nil {
		s.Scheme = address.SchemeSolana // The envelope states its own layout, so no declared field can be missing.
	}
	if likely := s.Candidates(); s.Scheme == "" && len(likely) > 0 {
		s = likely[0]
	}
	for _, find := range []func() string{s.otherText, s.form} {
		if why := find(); why != "" {
			return why
		}
	}
	why := "the signature is well-formed but does not match this signer and message: sign with the account " + s.Signer.Address + " and use the message exactly as shown"
	if len(s.Text) > LongText && s.Signer.Namespace == address.NamespaceBitcoin {
		why += fmt.Sprintf("; a device that cannot display a message of %d bytes may have signed only part of it, so try another wallet of the account", len(s.Text))
	}
	return why
}

// holds reports whether the signature is valid for a scheme and message.
func (s Signed) holds(scheme string, message []byte) bool {
	return address.VerifySigner(scheme, s.Signer, message, Signature(scheme, s.Signature), s.Extras)
}

// otherText explains a signature of an altered form of the text, such as one with other line endings.
func (s Signed) otherText() string {
	if s.Scheme == address.SchemeEIP712 {
		return ""
	}
	for _, x := range []struct{ text, what string }{
		{s.Text + "\n", "with a trailing newline"},
		{s.Text + "\r\n", "with a trailing newline"},
		{strings.ReplaceAll(s.Text, "\n", "\r\n"), "with Windows line endings"},
		{strings.ReplaceAll(s.Text, "\n", "\r\n") + "\r\n", "with Windows line endings"},
		{strings.ReplaceAll(s.Text, "\n", " "), "as a single line"},
		{strings.ReplaceAll(s.Text, "\n", ""), "as a single line"},
		{" " + s.Text, "with a leading space"},
		{s.Text + " ", "with a trailing space"},
		{"0x" + hex.EncodeToString([]byte(s.Text)), "in its hex encoding (pass the wallet the plain message)"},
		{hex.EncodeToString([]byte(s.Text)), "in its hex encoding (pass the wallet the plain message)"},
		{"\"" + s.Text + "\"", "in quotes"},
		{strings.ReplaceAll(s.Text, "\n", "\\n"), "with a literal \\n in place of each newline"},
	} {
		if s.holds(s.Scheme, []byte(x.text)) {
			return "the wallet signed the message " + x.what + ": sign it exactly as shown"
		}
	}
	return ""
}

// form explains what is wrong with the signature's bytes.
func (s Signed) form() string {
	switch s.Scheme {
	case address.SchemeEIP191, address.SchemeEIP712:
		return s.ethereum()
	case address.SchemeBIP137:
		return s.bip137()
	case address.SchemeBIP322:
		return s.bip322()
	case address.SchemeSolana, address.SchemeSolanaV0, address.SchemeSolanaV1, address.SchemeSolanaLedger:
		return s.solana()
	case address.SchemeICEd25519, address.SchemeICSecp256k1:
		return s.identity()
	}
	return ""
}

func (s Signed) ethereum() string {
	b, ok := blob(word(s.Signature))
	switch {
	case !ok:
		return "the signature is neither hex nor base64: send the wallet's complete response, which is 0x and 130 hex digits"
	case len(b) > 65:
		return fmt.Sprintf("the signature has %d bytes, which suggests a contract wallet (Safe, smart account), and Coffer cannot verify those: sign with an ordinary account whose key is in your wallet, and use that one to open or link the account", len(b))
	case len(b) != 65 && len(b) != 64:
		return fmt.Sprintf("the signature has %d bytes instead of 65: part of it is missing, so copy it again", len(b))
	}
	b = long(b)
	v := b[64]
	if v >= 27 {
		v -= 27
	}
	if v > 1 {
		return fmt.Sprintf("the signature's last byte (the recovery id) is %d instead of 27 or 28: ask the wallet for personal_sign, not for a transaction signature", b[64])
	}
	by, ok := recover20(b[:64], v, s.digest())
	if !ok {
		return "the signature's values are out of range: it is damaged or was made for something else"
	}
	if by == ethereum(bareHex(s.Signer.Address)) {
		return "the signature is the signer's, but in a form that Coffer does not accept (high s value): sign with another wallet application"
	}
	return fmt.Sprintf("the signature was made by %s, but the signer is %s: select the signer's account in your wallet; if the first address is not yours, the wallet signed a different message",
		by, s.Signer.Address)
}

func (s Signed) digest() [32]byte {
	if s.Scheme == address.SchemeEIP712 {
		h := sha3.NewLegacyKeccak256()
		h.Write(s.Message)
		return [32]byte(h.Sum(nil))
	}
	return address.EIP191Digest(s.Message)
}

// compact reports whether b has the 65-byte form of a "Bitcoin Signed Message" signature.
func compact(b []byte) bool { return len(b) == 65 && b[0] >= 27 && b[0] <= 42 }

func (s Signed) bip137() string {
	b, ok := blob(strings.TrimPrefix(word(s.Signature), "smp"))
	switch {
	case taproot(s.Signer.Address):
		return "BIP-137 does not support Taproot addresses (bc1p…): sign with BIP-322 (UniSat: type bip322-simple; Xverse: protocol BIP322), or use your native SegWit address (bc1q…)"
	case !ok:
		return "the signature is neither base64 nor hex: copy the wallet's complete response"
	case len(b) > 1 && !compact(b) && (b[0] == 1 || b[0] == 2):
		return "the signature is in BIP-322 format, but was sent as bip137: send scheme bip322"
	case !compact(b):
		return fmt.Sprintf("the signature has %d bytes, but a BIP-137 signature has 65 and begins with a byte from 27 to 42: copy it again", len(b))
	}
	return s.byBitcoinKey(b)
}

// byBitcoinKey explains a compact signature by the key that it recovers to.
func (s Signed) byBitcoinKey(b []byte) string {
	digest := address.BIP137Digest(s.Message)
	key, _, err := ecdsa.RecoverCompact(append([]byte{27 + (b[0]-27)%4 + 4}, b[1:]...), digest[:])
	if err != nil {
		return "the signature's values are out of range: it is damaged or was made for something else"
	}
	if why := s.notThisKey(key.SerializeCompressed(), true); why != "" {
		return why
	}
	return fmt.Sprintf("the signature was made by the signer's key, but in a form that Coffer does not accept (first byte %d): sign with BIP-322", b[0])
}

// notThisKey explains a signature by a known key that is not the signer's. It returns "" if the key is the signer's.
func (s Signed) notThisKey(pub []byte, recovered bool) string {
	own := addressesOf(s.Signer.Network(), pub)
	if len(own) == 0 || slices.Contains(own, strings.ToLower(s.Signer.Address)) || slices.Contains(own, s.Signer.Address) {
		return ""
	}
	why := fmt.Sprintf("the signature was made by the key of %s, but the signer is %s: select the signer's account in your wallet", own[0], s.Signer.Address)
	if recovered { // A recovered key also depends on the message.
		why += "; if the first address is not yours, the wallet signed a different message, or a device signed only part of it"
	}
	return why
}

func (s Signed) bip322() string {
	raw := word(s.Signature)
	for _, prefix := range []string{"smp", "ful"} {
		raw = strings.TrimPrefix(raw, prefix)
	}
	b, ok := blob(raw)
	switch {
	case !ok:
		return "the signature is neither base64 nor hex: copy the wallet's complete response"
	case compact(b) && taproot(s.Signer.Address):
		return "the signature is in BIP-137 (ECDSA) format, which does not support Taproot addresses: sign with BIP-322 (UniSat: type bip322-simple instead of the default ecdsa; Xverse: protocol BIP322)"
	case compact(b):
		why := s.byBitcoinKey(b)
		return "the signature is in BIP-137 (ECDSA) format, but was sent as bip322: sign with BIP-322 (UniSat: type bip322-simple), or send scheme bip137" + after("; in addition, ", why)
	}
	if items, ok := witness(b); ok {
		switch {
		case taproot(s.Signer.Address) && len(items) == 2:
			return "the signature is for a different address type than the signer's Taproot address: select the Taproot account in your wallet" + after(": ", s.notThisKey(items[1], false))
		case len(items) == 2 && len(items[1]) == 33:
			return s.notThisKey(items[1], false)
		case len(items) == 1 && !taproot(s.Signer.Address):
			return "the signature is for a Taproot address, but the signer's address is not Taproot: select the account " + s.Signer.Address + " in your wallet"
		}
	}
	return ""
}

// addressesOf returns the addresses that wallets derive from a key, native SegWit first.
func addressesOf(network string, pub []byte) (out []string) {
	if len(pub) != 33 {
		return nil
	}
	hash := btcutil.Hash160(pub)
	nested := btcutil.Hash160(append([]byte{txscript.OP_0, 20}, hash...))
	for _, script := range [][]byte{
		append([]byte{txscript.OP_0, 20}, hash...),
		slices.Concat([]byte{txscript.OP_DUP, txscript.OP_HASH160, 20}, hash, []byte{txscript.OP_EQUALVERIFY, txscript.OP_CHECKSIG}),
		slices.Concat([]byte{txscript.OP_HASH160, 20}, nested, []byte{txscript.OP_EQUAL}),
	} {
		if a, err := address.AddressOf(network, script); err == nil {
			out = append(out, a)
		}
	}
	if a, err := address.P2TR(network, pub); err == nil {
		out = append(out, a)
	}
	return out
}

func after(joint, s string) string {
	if s == "" {
		return ""
	}
	return joint + s
}

func taproot(addr string) bool {
	addr = strings.ToLower(addr)
	return strings.HasPrefix(addr, "bc1p") || strings.HasPrefix(addr, "tb1p") || strings.HasPrefix(addr, "bcrt1p")
}

// witness parses a simple BIP-322 signature of one or two short items.
func witness(b []byte) (items [][]byte, ok bool) {
	if len(b) == 0 || b[0] < 1 || b[0] > 2 {
		return nil, false
	}
	n, b := int(b[0]), b[1:]
	for range n {
		if len(b) == 0 || int(b[0]) >= 0xfd || len(b) < 1+int(b[0]) {
			return nil, false
		}
		items, b = append(items, b[1:1+int(b[0])]), b[1+int(b[0]):]
	}
	return items, len(b) == 0
}

func (s Signed) solana() string {
	if s.hasLengthPrefix() {
		return "the device signed an outdated off-chain message format, which Coffer does not accept: update the Solana app on your Ledger, and sign again"
	}
	if s.Scheme == address.SchemeSolanaV0 {
		switch {
		case s.Extras.ApplicationDomain == "":
			return "applicationDomain is missing: scheme solana-offchain-v0 needs the 32 bytes in base58 that the wallet signed with"
		case len(base58.Decode(cut(s.Extras.ApplicationDomain))) != 32:
			return "applicationDomain must be 32 bytes in base58"
		}
	}
	if b := base58.Decode(cut(word(s.Signature))); len(b) != 64 {
		return "a Solana signature must be 64 bytes in base58: copy it again"
	}
	return ""
}

// selfAuthenticating is the last byte of a principal that is the hash of a key.
const selfAuthenticating = 2

func (s Signed) identity() string {
	want := 44 // bytes of the DER form
	if s.Scheme == address.SchemeICSecp256k1 {
		want = 88
	}
	b, ok := blob(word(s.Signature))
	switch {
	case len(s.Extras.PublicKeyDER) == 0:
		return "publicKey is missing: scheme " + s.Scheme + " needs the identity's public key, DER-encoded in hex"
	case len(s.Extras.PublicKeyDER) != want:
		return fmt.Sprintf("publicKey has %d bytes, but a DER key of scheme %s has %d: a delegation, such as one from Internet Identity, needs scheme ic-delegation", len(s.Extras.PublicKeyDER), s.Scheme, want)
	case !ok || len(b) != 64:
		return "a signature of scheme " + s.Scheme + " must be 64 bytes in hex"
	}
	h := sha256.Sum224(s.Extras.PublicKeyDER)
	if of := address.Principal(append(h[:], selfAuthenticating)); of != s.Signer.Address {
		return fmt.Sprintf("publicKey belongs to %s, but the signer is %s: a delegation, such as one from Internet Identity, needs scheme ic-delegation", of, s.Signer.Address)
	}
	return ""
}

// recover20 is the Ethereum address whose key made r‖s over digest.
func recover20(rs []byte, recovery byte, digest [32]byte) (string, bool) {
	key, _, err := ecdsa.RecoverCompact(append([]byte{27 + recovery}, rs...), digest[:])
	if err != nil {
		return "", false
	}
	a, err := address.EthereumOf(key.SerializeCompressed())
	return address.EthereumAddress(a), err == nil
}
