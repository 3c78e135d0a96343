package typed

import (
	"reflect"
	"slices"

	"github.com/coffer-network/coffer/ledger/address"
)

// zeroDomain is 32 zero bytes in base58, the application domain that Solana wallets use by default.
const zeroDomain = "11111111111111111111111111111111"

// Detect returns s with the scheme, message, canonical signature and extras that verify. The declared scheme may be
// empty or wrong, and Message need not be set. It tries eip712 only if Typed is set, and never finds ic-delegation,
// which needs a root key. If nothing verifies, it returns s and false.
func (s Signed) Detect() (Signed, bool) {
	for _, c := range s.Candidates() {
		if address.VerifySigner(c.Scheme, c.Signer, c.Message, c.Signature, c.Extras) {
			return c, true
		}
	}
	return s, false
}

// Candidates returns the interpretations of a signature that Detect tries, without verifying them. There are at
// most nine. The declared scheme comes first if the signer can use it. A Solana envelope is reduced to its signature.
func (s Signed) Candidates() []Signed {
	s, offchain := s.unwrapped()
	var out []Signed
	add := func(scheme string, x address.Extras) {
		c := s
		c.Scheme, c.Extras, c.Message = scheme, x, []byte(s.Text)
		if scheme == address.SchemeEIP712 {
			c.Message = s.Typed
		}
		if c.Message == nil || !address.SchemeFits(scheme, s.Signer.Namespace) {
			return
		}
		c.Signature = SignatureFor(scheme, s.Signer.Address, s.Signature)
		if !slices.ContainsFunc(out, func(earlier Signed) bool { return reflect.DeepEqual(earlier, c) }) {
			out = append(out, c)
		}
	}
	add(s.Scheme, s.Extras)
	for _, scheme := range address.Schemes() {
		if !s.hasFormOf(scheme) {
			continue
		}
		for _, x := range likelyExtras(scheme, s.withDomainOf(offchain)) {
			add(scheme, x)
		}
	}
	return out
}

// hasFormOf distinguishes the schemes of Bitcoin and of the Internet Computer by the lengths of signature and key.
func (s Signed) hasFormOf(scheme string) bool {
	const secp256k1KeyBytes, plainSignatureBytes = 88, 64
	if !address.SchemeFits(scheme, s.Signer.Namespace) {
		return false
	}
	b, _ := blob(word(s.Signature))
	delegated := len(b) > 2*plainSignatureBytes
	switch scheme {
	case address.SchemeBIP137, address.SchemeBIP322:
		return compact(b) == (scheme == address.SchemeBIP137)
	case address.SchemeICEd25519, address.SchemeICSecp256k1:
		return !delegated && (len(s.Extras.PublicKeyDER) == secp256k1KeyBytes) == (scheme == address.SchemeICSecp256k1)
	case address.SchemeICDelegation:
		return delegated
	}
	return true
}

// likelyExtras returns the extras with which a wallet may have signed under a scheme.
func likelyExtras(scheme string, declared address.Extras) []address.Extras {
	ascii := new(uint8) // Some devices label a text with line feeds as ASCII, for which the ledger infers UTF-8.
	switch scheme {
	case address.SchemeSolanaV0:
		var out []address.Extras
		for _, domain := range []string{declared.ApplicationDomain, zeroDomain} {
			if domain != "" {
				out = append(out, address.Extras{ApplicationDomain: domain}, address.Extras{ApplicationDomain: domain, Format: ascii})
			}
		}
		return out
	case address.SchemeSolanaLedger:
		return []address.Extras{{}, {Format: ascii}}
	case address.SchemeICEd25519, address.SchemeICSecp256k1, address.SchemeICDelegation:
		return []address.Extras{{PublicKeyDER: derKey(scheme, declared.PublicKeyDER)}}
	}
	return []address.Extras{{}}
}
