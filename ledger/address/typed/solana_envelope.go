package typed

import (
	"bytes"
	"crypto/ed25519"
	"encoding/binary"
	"slices"

	"github.com/btcsuite/btcd/btcutil/base58"
	"github.com/coffer-network/coffer/ledger/address"
)

const (
	// offchainPrefix begins every Solana off-chain message. The version follows it.
	offchainPrefix = "\xffsolana offchain"
	// maxEnvelopeDigits bounds base58 decoding, which takes quadratic time. The longest request needs about 1,600 digits.
	maxEnvelopeDigits = 2 * address.MaxText
)

// unwrapped replaces a Solana envelope by its signature, and also returns the off-chain message that it contains.
// An envelope is what Ledger's library returns: the byte 1, a signature and the signed message, all in base58.
// For any other signature, it returns s and nil.
func (s Signed) unwrapped() (_ Signed, offchain []byte) {
	const messageAt = 1 + ed25519.SignatureSize
	if s.Signer.Namespace != address.NamespaceSolana {
		return s, nil
	}
	text := word(s.Signature)
	b := base58.Decode(text[:min(len(text), maxEnvelopeDigits)])
	if len(b) < messageAt || b[0] != 1 || !bytes.HasPrefix(b[messageAt:], []byte(offchainPrefix)) {
		return s, nil
	}
	s.Signature = base58.Encode(b[1:messageAt])
	return s, b[messageAt:]
}

// withDomainOf returns the extras with the application domain of an off-chain message, if that has version 0 and
// one signer.
func (s Signed) withDomainOf(offchain []byte) address.Extras {
	const domainAt, domainBytes, headerBytes = len(offchainPrefix) + 1, 32, 85
	x := s.Extras
	if len(offchain) == headerBytes+len(s.Text) && offchain[domainAt-1] == 0 {
		x.ApplicationDomain = base58.Encode(offchain[domainAt:][:domainBytes])
	}
	return x
}

// hasLengthPrefix reports whether the wallet signed a draft of version 1, in which the text follows its length.
// Older releases of Ledger's Solana app do so, and no scheme accepts it.
func (s Signed) hasLengthPrefix() bool {
	key, err := address.ParseSolana(s.Signer.Address)
	length := binary.LittleEndian.AppendUint16(nil, uint16(len(s.Text)))
	return err == nil && s.holds(address.SchemeSolana, slices.Concat([]byte(offchainPrefix+"\x01\x01"), key[:], length, []byte(s.Text)))
}
