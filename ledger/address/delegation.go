package address

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"math/big"
	"slices"

	"github.com/fxamacker/cbor/v2"

	"github.com/coffer-network/coffer/internal/iccert"
)

// This file is the scheme ic-delegation (spec: requests §3.2). A canister, such as Internet
// Identity, delegates a principal's authority to a session key, and that key signs the request.

const (
	// ICPMainnet is the CAIP-2 ID of the Internet Computer's main network.
	ICPMainnet = NamespaceICP + ":mainnet"
	// ICPMainnetRootKey is the root key of that network, in DER and hex.
	ICPMainnetRootKey = "308182301d060d2b0601040182dc7c0503010201060c2b0601040182dc7c05030201036100" +
		"814c0e6ec71fab583b08bd81373c255c3c371b2e84863c98a4f1e08b74235d14fb5d9c0cd546d9685f913a0c0b2cc534" +
		"1583bf4b4392e467db96d65b9bb4cb717112f8472e0d5a4d14505ffd7484b01291091c5f87b98883463f98091a0baaae"
)

const (
	// maxDelegatedBytes keeps a signature in base64 and the longest message within the 8 KiB of an
	// API request.
	maxDelegatedBytes = 5000
	// maxDelegations leaves room for an identity provider that signs through intermediate keys.
	maxDelegations = 4
	// maxDelegatedDepth allows for a red-black tree of millions of signatures, which takes up to two
	// forks for each of its levels.
	maxDelegatedDepth = 128

	delegationDomain = "\x1aic-request-auth-delegation"
	// requestDomain keeps a signed request from being valid as a call to a canister, and the reverse.
	requestDomain = "\x0ecoffer-request"

	derP256 = "3059301306072a8648ce3d020106082a8648ce3d030107034200"
	// canisterKeyAlgorithm is the DER sequence with the OID 1.3.6.1.4.1.56387.1.2.
	canisterKeyAlgorithm = "\x30\x0c\x06\x0a\x2b\x06\x01\x04\x01\x83\xb8\x43\x01\x02"
)

// Delegated is a request that a session key signed, with everything that its validity depends on
// except the root key.
type Delegated struct {
	Principal    string // the signer's address
	PublicKeyDER []byte // the canister signature key whose hash is the principal
	Message      []byte
	Expires      int64 // of the request, in seconds; no delegation may end before it
	Signature    string
}

// delegatedSignature is the decoded form of Delegated.Signature.
type delegatedSignature struct {
	Delegations []delegation `cbor:"delegations"`
	Signature   []byte       `cbor:"signature"` // of the last key, over the request
}

// delegation has no field for targets or permissions. A restricted delegation does not authorize
// Coffer, and without its restriction it has another hash than the one that was signed.
type delegation struct {
	Key        []byte `cbor:"pubkey"`
	Expiration uint64 `cbor:"expiration"` // ns
	Signature  []byte `cbor:"signature"`  // of the previous key
}

type canisterSignature struct {
	Certificate []byte `cbor:"certificate"`
	Tree        any    `cbor:"tree"`
}

// Verify returns nil if the request is validly signed on the network with this root key, which is
// in DER and hex. The root key must come from the ledger and never from the request.
func (d Delegated) Verify(rootKey string) error {
	certificate, canister, err := d.check()
	if err != nil {
		return err
	}
	root, err := hex.DecodeString(rootKey)
	if err != nil {
		return fmt.Errorf("decode the root key: %w", err)
	}
	return certificate.Verify(root, canister)
}

// Precheck returns the errors of Verify that it can find without verifying the certificate. It
// serves to explain a rejection cheaply, and nil does not mean that the request is valid.
func (d Delegated) Precheck() error {
	_, _, err := d.check()
	return err
}

// check verifies everything except the signatures of the certificate, which cost the most.
func (d Delegated) check() (certificate *iccert.Certificate, canister []byte, err error) {
	canister, seed, ok := canisterKey(d.PublicKeyDER)
	if !ok {
		return nil, nil, errors.New("publicKey must be the identity's canister signature key, DER-encoded in hex")
	}
	if owner := Principal(selfPrincipal(d.PublicKeyDER)); owner != d.Principal {
		return nil, nil, fmt.Errorf("publicKey belongs to %s, but the signer is %s", owner, d.Principal)
	}
	s, err := parseDelegated(d.Signature)
	if err != nil {
		return nil, nil, err
	}
	for i, link := range s.Delegations {
		if d.Expires < 0 || link.Expiration/1_000_000_000 < uint64(d.Expires) {
			return nil, nil, errors.New("the session ends before the request expires: sign in again")
		}
		if i > 0 && !verifySessionKey(s.Delegations[i-1].Key, link.message(), link.Signature) {
			return nil, nil, fmt.Errorf("delegation %d is not signed by the key before it, or is restricted", i+1)
		}
	}
	if !verifySessionKey(s.Delegations[len(s.Delegations)-1].Key, append([]byte(requestDomain), d.Message...), s.Signature) {
		return nil, nil, errors.New("the message is not signed by the session key, which must be an Ed25519 or P-256 key")
	}
	certificate, err = s.Delegations[0].certificate(canister, seed)
	return certificate, canister, err
}

func parseDelegated(text string) (s delegatedSignature, err error) {
	if len(text) > base64.StdEncoding.EncodedLen(maxDelegatedBytes) {
		return s, fmt.Errorf("the signature is longer than %d bytes", maxDelegatedBytes)
	}
	b, err := base64.StdEncoding.DecodeString(text)
	if err != nil || len(b) > maxDelegatedBytes || base64.StdEncoding.EncodeToString(b) != text || unmarshalDeterministic(b, &s) != nil {
		return s, errors.New("the signature must be deterministic CBOR in base64, with delegations that have no targets or permissions")
	}
	if len(s.Delegations) == 0 || len(s.Delegations) > maxDelegations {
		return s, fmt.Errorf("the signature must have 1 to %d delegations", maxDelegations)
	}
	return s, nil
}

// message returns the bytes that the previous key signs: the Internet Computer's hash of a map with two
// fields, which are ordered by the hashes of their names.
func (d delegation) message() []byte {
	var fields []byte
	for _, part := range [][]byte{[]byte("expiration"), binary.AppendUvarint(nil, d.Expiration), []byte("pubkey"), d.Key} {
		fields = append(fields, sha256Of(part)...)
	}
	return append([]byte(delegationDomain), sha256Of(fields)...)
}

// certificate returns the unverified certificate which says that the canister signed d.
func (d delegation) certificate(canister, seed []byte) (*iccert.Certificate, error) {
	var s canisterSignature
	err := unmarshalDeterministic(d.Signature, &s)
	tree, ok := iccert.ParseTree(s.Tree)
	if err != nil || !ok {
		return nil, errors.New("the first delegation must have a canister signature in deterministic CBOR")
	}
	if leaf := tree.Leaf([]byte("sig"), sha256Of(seed), sha256Of(d.message())); leaf == nil || len(leaf) > 0 {
		return nil, errors.New("the canister did not sign this delegation for this identity, or the delegation is restricted")
	}
	c, err := iccert.Parse(s.Certificate, unmarshalDeterministic)
	if err != nil {
		return nil, err
	}
	if hash := tree.Hash(); !bytes.Equal(hash[:], c.Tree.Leaf([]byte("canister"), canister, []byte("certified_data"))) {
		return nil, errors.New("the certificate does not cover the canister's signature")
	}
	if !c.MaySign() {
		return nil, errors.New("the certificate must show the type of the canister's subnet, which must not be a cloud engine")
	}
	return c, nil
}

// canisterKey reads a canister signature key. Its lengths must be in DER's short form.
func canisterKey(der []byte) (canister, seed []byte, ok bool) {
	const header = 2 + len(canisterKeyAlgorithm) + 3
	if len(der) <= header || len(der)-2 > 0x7f {
		return nil, nil, false
	}
	want := slices.Concat([]byte{0x30, byte(len(der) - 2)}, []byte(canisterKeyAlgorithm), []byte{0x03, byte(len(der) - header + 1), 0})
	size, rest := int(der[header]), der[header+1:]
	if !bytes.HasPrefix(der, want) || size > maxPrincipal || size > len(rest) {
		return nil, nil, false
	}
	return rest[:size], rest[size:], true
}

// verifySessionKey accepts Ed25519, and ECDSA on P-256 with SHA-256 and a low s value.
func verifySessionKey(der, message, signature []byte) bool {
	switch {
	case len(signature) != 64:
		return false
	case len(der) == 44 && hex.EncodeToString(der[:12]) == derEd25519:
		return verifyEd25519([32]byte(der[12:]), message, signature)
	case len(der) == 91 && hex.EncodeToString(der[:26]) == derP256:
		key, err := ecdsa.ParseUncompressedPublicKey(elliptic.P256(), der[26:])
		r, s := new(big.Int).SetBytes(signature[:32]), new(big.Int).SetBytes(signature[32:])
		return err == nil && s.Cmp(new(big.Int).Rsh(elliptic.P256().Params().N, 1)) <= 0 && ecdsa.Verify(key, sha256Of(message), r, s)
	}
	return false
}

func sha256Of(b []byte) []byte {
	h := sha256.Sum256(b)
	return h[:]
}

var delegatedDecoder, delegatedEncoder = func() (cbor.DecMode, cbor.EncMode) {
	decoder, err := cbor.DecOptions{MaxNestedLevels: maxDelegatedDepth, TagsMd: cbor.TagsForbidden}.DecMode()
	if err != nil {
		panic(err)
	}
	options := cbor.CoreDetEncOptions()
	options.NilContainers = cbor.NilContainerAsEmpty // so that null is not a second encoding of empty bytes
	encoder, err := options.EncMode()
	if err != nil {
		panic(err)
	}
	return decoder, encoder
}()

// unmarshalDeterministic accepts only the bytes that encoding the result gives again. Its errors
// never repeat the input.
func unmarshalDeterministic(b []byte, v any) error {
	if delegatedDecoder.Unmarshal(b, v) == nil {
		if again, err := delegatedEncoder.Marshal(v); err == nil && bytes.Equal(again, b) {
			return nil
		}
	}
	return errors.New("it is not deterministic CBOR of the expected form")
}
