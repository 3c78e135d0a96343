package wire

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"

	bls "github.com/consensys/gnark-crypto/ecc/bls12-381"
	"github.com/fxamacker/cbor/v2"
)

// Certificate is a part of the network's state at a time, as a subnet signed it.
type Certificate struct {
	Time uint64 // ns
	tree node
}

// KeyPrefix begins the DER form of a subnet's key, of which 96 bytes follow.
var KeyPrefix = func() []byte {
	b, err := hex.DecodeString("308182301d060d2b0601040182dc7c0503010201060c2b0601040182dc7c05030201036100")
	if err != nil {
		panic(err)
	}
	return b
}()

// SignatureDomain and StateRoot make what a subnet signs of a tree's hash.
const (
	SignatureDomain = "BLS_SIG_BLS12381G1_XMD:SHA-256_SSWU_RO_NUL_"
	StateRoot       = "\x0dic-state-root"
)

// Decoder reads what replicas answer. Their trees are as deep as their maps. Replicas write a
// query reply as a map of indefinite length, to which the same limits of size and nesting apply.
var Decoder = func() cbor.DecMode {
	m, err := cbor.DecOptions{MaxNestedLevels: 256, DupMapKey: cbor.DupMapKeyEnforcedAPF}.DecMode()
	if err != nil {
		panic(err)
	}
	return m
}()

type signed struct {
	Tree       any    `cbor:"tree"`
	Signature  []byte `cbor:"signature"`
	Delegation *struct {
		Subnet      []byte `cbor:"subnet_id"`
		Certificate []byte `cbor:"certificate"`
	} `cbor:"delegation"`
}

var errCertificate = errors.New("certificate rejected")

// Verify reads a certificate about a canister. The root subnet signs for itself; another shows
// that the root gave it its key and the canister.
func Verify(b, root, canister []byte) (*Certificate, error) {
	s, t, err := parseCertificate(b)
	if err != nil {
		return nil, err
	}
	if d := s.Delegation; d != nil {
		by, above, err := parseCertificate(d.Certificate)
		if err != nil {
			return nil, fmt.Errorf("delegation: %w", err)
		}
		if by.Delegation != nil {
			return nil, fmt.Errorf("%w: a delegation of a delegation", errCertificate)
		}
		if err := verify(above, by.Signature, root); err != nil {
			return nil, fmt.Errorf("delegation: %w", err)
		}
		if !serves(above, d.Subnet, canister) {
			return nil, fmt.Errorf("%w: the signing subnet does not host the canister", errCertificate)
		}
		root = above.leaf([]byte("subnet"), d.Subnet, []byte("public_key"))
	}
	if err := verify(t, s.Signature, root); err != nil {
		return nil, err
	}
	at, ok := ParseLEB(t.leaf([]byte("time")))
	if !ok {
		return nil, fmt.Errorf("%w: it has no time", errCertificate)
	}
	return &Certificate{Time: at, tree: t}, nil
}

// Leaf is what is at a path, nil where the certificate shows nothing.
func (c *Certificate) Leaf(path ...[]byte) []byte { return c.tree.leaf(path...) }

func parseCertificate(b []byte) (s signed, t node, err error) {
	if err := Decoder.Unmarshal(b, &s); err != nil {
		return s, t, fmt.Errorf("%w: %w", errCertificate, err)
	}
	t, ok := parseTree(s.Tree)
	if !ok {
		return s, t, fmt.Errorf("%w: no hash tree", errCertificate)
	}
	return s, t, nil
}

func verify(t node, signature, key []byte) error {
	raw, ok := bytes.CutPrefix(key, KeyPrefix)
	var pub bls.G2Affine
	var sig bls.G1Affine
	if !ok || len(raw) != bls.SizeOfG2AffineCompressed || len(signature) != bls.SizeOfG1AffineCompressed {
		return fmt.Errorf("%w: malformed key or signature", errCertificate)
	}
	if _, err := pub.SetBytes(raw); err != nil || pub.IsInfinity() {
		return fmt.Errorf("%w: no key", errCertificate)
	}
	if _, err := sig.SetBytes(signature); err != nil {
		return fmt.Errorf("%w: no signature", errCertificate)
	}
	root := t.hash()
	h, err := bls.HashToG1(append([]byte(StateRoot), root[:]...), []byte(SignatureDomain))
	if err != nil {
		return err
	}
	_, _, _, g2 := bls.Generators()
	g2.Neg(&g2)
	good, err := bls.PairingCheck([]bls.G1Affine{sig, h}, []bls.G2Affine{g2, pub})
	if err != nil || !good {
		return fmt.Errorf("%w: the signature does not match the key", errCertificate)
	}
	return nil
}

// serves: a subnet's canisters are told at one place or, as lists are longer, in parts at another.
func serves(t node, subnet, canister []byte) bool {
	lists := t.under([]byte("canister_ranges"), subnet)
	if l := t.leaf([]byte("subnet"), subnet, []byte("canister_ranges")); l != nil {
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

// node is a hash tree: a fork, something under a label, a leaf, or the hash of what is not shown.
type node struct {
	kind        uint64
	left, right *node
	data        []byte
}

const (
	treeEmpty = iota
	treeFork
	treeLabeled
	treeLeaf
	treePruned
)

func parseTree(v any) (n node, ok bool) {
	x, _ := v.([]any)
	if len(x) == 0 {
		return n, false
	}
	kind, isKind := x[0].(uint64)
	parts := [...]int{treeEmpty: 1, treeFork: 3, treeLabeled: 3, treeLeaf: 2, treePruned: 2}
	if !isKind || kind >= uint64(len(parts)) || len(x) != parts[kind] {
		return n, false
	}
	n.kind = kind
	if kind == treeFork {
		left, ok := parseTree(x[1])
		right, also := parseTree(x[2])
		n.left, n.right = &left, &right
		return n, ok && also
	}
	if kind == treeEmpty {
		return n, true
	}
	if n.data, ok = x[1].([]byte); ok && kind == treeLabeled {
		var below node
		below, ok = parseTree(x[2])
		n.left = &below
	}
	return n, ok && (kind != treePruned || len(n.data) == sha256.Size)
}

// TreeHash is the hash of a tree's node of a kind: "fork", "labeled", "leaf" or "empty".
func TreeHash(kind string, parts ...[]byte) [32]byte {
	domain := "ic-hashtree-" + kind
	return sha256.Sum256(append(append([]byte{byte(len(domain))}, domain...), bytes.Join(parts, nil)...))
}

func (n *node) hash() [32]byte {
	switch n.kind {
	case treeFork:
		l, r := n.left.hash(), n.right.hash()
		return TreeHash("fork", l[:], r[:])
	case treeLabeled:
		h := n.left.hash()
		return TreeHash("labeled", n.data, h[:])
	case treeLeaf:
		return TreeHash("leaf", n.data)
	case treePruned:
		return [32]byte(n.data)
	}
	return TreeHash("empty")
}

// at is the node under a path, nil where there is none to be seen.
func (n *node) at(path ...[]byte) *node {
	if len(path) == 0 {
		return n
	}
	switch n.kind {
	case treeFork:
		if found := n.left.at(path...); found != nil {
			return found
		}
		return n.right.at(path...)
	case treeLabeled:
		if bytes.Equal(n.data, path[0]) {
			return n.left.at(path[1:]...)
		}
	}
	return nil
}

func (n *node) leaf(path ...[]byte) []byte {
	if found := n.at(path...); found != nil && found.kind == treeLeaf {
		return found.data
	}
	return nil
}

// under are the leaves one label below a path.
func (n *node) under(path ...[]byte) [][]byte {
	found := n.at(path...)
	if found == nil {
		return nil
	}
	switch found.kind {
	case treeFork:
		return append(found.left.under(), found.right.under()...)
	case treeLabeled:
		if found.left.kind == treeLeaf {
			return [][]byte{found.left.data}
		}
	}
	return nil
}

// CertifiedTree reads a tree that a canister made itself, if it is the one whose hash the
// certificate holds as the canister's data.
func (c *Certificate) CertifiedTree(b, canister []byte) (func(label string) []byte, error) {
	var v any
	if err := Decoder.Unmarshal(b, &v); err != nil {
		return nil, fmt.Errorf("%w: %w", errCertificate, err)
	}
	t, ok := parseTree(v)
	if !ok {
		return nil, fmt.Errorf("%w: no hash tree", errCertificate)
	}
	if h := t.hash(); !bytes.Equal(h[:], c.Data(canister)) {
		return nil, fmt.Errorf("%w: the canister certified another tree", errCertificate)
	}
	return func(label string) []byte { return t.leaf([]byte(label)) }, nil
}

// Data is what a canister had certified.
func (c *Certificate) Data(canister []byte) []byte {
	return c.Leaf([]byte("canister"), canister, []byte("certified_data"))
}
