// Package iccert verifies the certificates and hash trees of the Internet Computer.
//
// The chain adapter and the ledger share it. It is pure, and a change to what it accepts changes the
// ledger's results, so it needs a new protocol version.
package iccert

import (
	"bytes"
	"errors"
	"fmt"

	bls "github.com/consensys/gnark-crypto/ecc/bls12-381"
	"github.com/fxamacker/cbor/v2"
)

const (
	// KeyPrefix is the prefix of a subnet's key in DER. The 96 bytes of the key follow it.
	KeyPrefix = "\x30\x81\x82\x30\x1d\x06\x0d\x2b\x06\x01\x04\x01\x82\xdc\x7c\x05\x03\x01\x02\x01" +
		"\x06\x0c\x2b\x06\x01\x04\x01\x82\xdc\x7c\x05\x03\x02\x01\x03\x61\x00"
	// SignatureDomain is the domain of a subnet's BLS signatures.
	SignatureDomain = "BLS_SIG_BLS12381G1_XMD:SHA-256_SSWU_RO_NUL_"
	// StateRoot precedes the tree's hash in the message that a subnet signs.
	StateRoot = "\x0dic-state-root"
)

// ErrRejected is wrapped by the errors about an invalid certificate.
var ErrRejected = errors.New("certificate rejected")

// Decoder reads what replicas write, including maps of indefinite length.
var Decoder = func() cbor.DecMode {
	m, err := cbor.DecOptions{MaxNestedLevels: 256, DupMapKey: cbor.DupMapKeyEnforcedAPF}.DecMode()
	if err != nil {
		panic(err)
	}
	return m
}()

// Certificate is a parsed certificate. Its Tree proves nothing until Verify has succeeded.
type Certificate struct {
	Tree      Tree
	signature []byte
	subnet    []byte
	parent    *Certificate // the root subnet's delegation to the subnet; nil if the root subnet signed
}

// Parse reads a certificate with the given CBOR decoder, which must limit the depth.
func Parse(b []byte, unmarshal func([]byte, any) error) (*Certificate, error) {
	return parse(b, unmarshal, true)
}

func parse(b []byte, unmarshal func([]byte, any) error, mayDelegate bool) (*Certificate, error) {
	var s struct {
		Tree       any    `cbor:"tree"`
		Signature  []byte `cbor:"signature"`
		Delegation *struct {
			Subnet      []byte `cbor:"subnet_id"`
			Certificate []byte `cbor:"certificate"`
		} `cbor:"delegation,omitempty"`
	}
	if err := unmarshal(b, &s); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrRejected, err)
	}
	t, ok := ParseTree(s.Tree)
	if !ok {
		return nil, fmt.Errorf("%w: no hash tree", ErrRejected)
	}
	c := &Certificate{Tree: t, signature: s.Signature}
	if s.Delegation == nil {
		return c, nil
	}
	if !mayDelegate {
		return nil, fmt.Errorf("%w: a delegation of a delegation", ErrRejected)
	}
	parent, err := parse(s.Delegation.Certificate, unmarshal, false)
	if err != nil {
		return nil, fmt.Errorf("delegation: %w", err)
	}
	c.subnet, c.parent = s.Delegation.Subnet, parent
	return c, nil
}

// Verify checks that the network with this root key signed the certificate, through a subnet that
// may speak for the canister. It verifies at most two BLS signatures.
func (c *Certificate) Verify(root, canister []byte) error {
	key := root
	if p := c.parent; p != nil {
		if err := verify(p.Tree, p.signature, root); err != nil {
			return fmt.Errorf("delegation: %w", err)
		}
		if !serves(p.Tree, c.subnet, canister) {
			return fmt.Errorf("%w: the signing subnet does not host the canister", ErrRejected)
		}
		key = p.Tree.Leaf([]byte("subnet"), c.subnet, []byte("public_key"))
	}
	return verify(c.Tree, c.signature, key)
}

// MaySign reports whether the certificate's subnet may issue canister signatures. The Internet
// Computer refuses those of a cloud engine, and of a subnet whose delegation does not show its type.
// The answer proves nothing until Verify has succeeded.
func (c *Certificate) MaySign() bool {
	if c.parent == nil {
		return true
	}
	kind := c.parent.Tree.Leaf([]byte("subnet"), c.subnet, []byte("type"))
	return kind != nil && string(kind) != "cloud_engine"
}

func verify(t Tree, signature, key []byte) error {
	raw, ok := bytes.CutPrefix(key, []byte(KeyPrefix))
	var pub bls.G2Affine
	var sig bls.G1Affine
	if !ok || len(raw) != bls.SizeOfG2AffineCompressed || len(signature) != bls.SizeOfG1AffineCompressed {
		return fmt.Errorf("%w: malformed key or signature", ErrRejected)
	}
	if _, err := pub.SetBytes(raw); err != nil || pub.IsInfinity() {
		return fmt.Errorf("%w: no key", ErrRejected)
	}
	if _, err := sig.SetBytes(signature); err != nil {
		return fmt.Errorf("%w: no signature", ErrRejected)
	}
	root := t.Hash()
	h, err := bls.HashToG1(append([]byte(StateRoot), root[:]...), []byte(SignatureDomain))
	if err != nil {
		return err
	}
	_, _, _, g2 := bls.Generators()
	g2.Neg(&g2)
	good, err := bls.PairingCheck([]bls.G1Affine{sig, h}, []bls.G2Affine{g2, pub})
	if err != nil || !good {
		return fmt.Errorf("%w: the signature does not match the key", ErrRejected)
	}
	return nil
}

// serves reports whether a subnet hosts a canister. Its ranges are in one list or in several shards.
func serves(t Tree, subnet, canister []byte) bool {
	lists := t.under([]byte("canister_ranges"), subnet)
	if l := t.Leaf([]byte("subnet"), subnet, []byte("canister_ranges")); l != nil {
		lists = append(lists, l)
	}
	for _, l := range lists {
		var ranges [][2][]byte
		if Decoder.Unmarshal(l, &ranges) != nil {
			continue
		}
		for _, r := range ranges {
			if bytes.Compare(r[0], canister) <= 0 && bytes.Compare(canister, r[1]) <= 0 {
				return true
			}
		}
	}
	return false
}
