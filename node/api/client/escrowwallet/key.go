package escrowwallet

import (
	"encoding/hex"
	"errors"
	"strings"

	"github.com/btcsuite/btcd/btcec/v2"
	"github.com/btcsuite/btcd/btcec/v2/schnorr"
	"github.com/btcsuite/btcd/btcutil"
	"github.com/btcsuite/btcd/chaincfg"

	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/address/typed"
	"github.com/coffer-network/coffer/ledger/escrow"
)

// ErrWrongKey means that a wallet has signed, but not with the key in the escrow's terms.
var ErrWrongKey = errors.New("the wallet's signature does not match the escrow's key: the wallet must hold that key, and sign with it untweaked")

// PublicKey returns the untweaked x-only key of a private key, in hex, as the terms hold it.
func PublicKey(key *btcec.PrivateKey) string {
	return hex.EncodeToString(schnorr.SerializePubKey(key.PubKey()))
}

// ParsePublicKey reads an x-only or a compressed public key in hex, and returns it as the terms hold it. Its errors
// do not quote the text, which may be a private key by mistake.
func ParsePublicKey(text string) (string, error) {
	raw, err := typed.Hex(text, schnorr.PubKeyBytesLen)
	if long, longErr := typed.Hex(text, btcec.PubKeyBytesLenCompressed); longErr == nil && btcec.IsCompressedPubKey(long) {
		raw, err = long[1:], nil
	}
	if err != nil {
		return "", errors.New("expected a public key of 64 or 66 hex digits, and not an address, an extended key or a private key")
	}
	if _, err := schnorr.ParsePubKey(raw); err != nil {
		return "", errors.New("the digits are not a valid public key: check them for a typing mistake")
	}
	return hex.EncodeToString(raw), nil
}

// ParsePrivateKey reads a key in wallet import format (WIF) or in hex. Its errors do not quote the text.
func ParsePrivateKey(text string) (*btcec.PrivateKey, error) {
	text = typed.Clean(text)
	if _, rest, found := strings.Cut(text, ":"); found { // Electrum exports keys as "p2wpkh:WIF".
		text = rest
	}
	if wif, err := btcutil.DecodeWIF(text); err == nil && !wif.PrivKey.Key.IsZero() {
		return wif.PrivKey, nil
	}
	var scalar btcec.ModNScalar
	if raw, err := typed.Hex(text, btcec.PrivKeyBytesLen); err == nil && !scalar.SetByteSlice(raw) && !scalar.IsZero() {
		return btcec.PrivKeyFromScalar(&scalar), nil
	}
	return nil, errors.New("expected one private key in wallet import format (WIF) or as 64 hex digits, and not a seed phrase or an extended key")
}

// WIF returns a private key in wallet import format, as the kit's commands need it on a Bitcoin network.
func WIF(key *btcec.PrivateKey, network string) string {
	params := &chaincfg.TestNet3Params // All test networks share one prefix.
	if network == address.Mainnet {
		params = &chaincfg.MainNetParams
	}
	wif, _ := btcutil.NewWIF(key, params, true) // It fails only without a network.
	return wif.String()
}

// Sign returns the borrower's signature for each input of a probe, a release or an exit.
func Sign(s escrow.Spend, key *btcec.PrivateKey) ([]escrow.Signature, error) {
	if PublicKey(key) != s.Contract.Terms.Key {
		return nil, errors.New("the private key does not belong to the escrow's key " + s.Contract.Terms.Key)
	}
	var sigs []escrow.Signature
	for _, digest := range s.Digests() {
		sig, err := schnorr.Sign(key, digest[:])
		if err != nil {
			return nil, err
		}
		sigs = append(sigs, escrow.Signature(sig.Serialize()))
	}
	return sigs, nil
}
