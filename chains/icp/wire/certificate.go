package wire

import (
	"bytes"
	"fmt"

	"github.com/coffer-network/coffer/internal/iccert"
)

// Certificate is a part of the network's state at a time, as a subnet signed it.
type Certificate struct {
	Time uint64 // ns
	tree iccert.Tree
}

// KeyPrefix begins the DER form of a subnet's key, of which 96 bytes follow.
var KeyPrefix = []byte(iccert.KeyPrefix)

// SignatureDomain and StateRoot make what a subnet signs of a tree's hash.
const (
	SignatureDomain = iccert.SignatureDomain
	StateRoot       = iccert.StateRoot
)

// Decoder reads what replicas answer. Their trees are as deep as their maps. Replicas write a
// query reply as a map of indefinite length, to which the same limits of size and nesting apply.
var Decoder = iccert.Decoder

var errCertificate = iccert.ErrRejected

// Verify reads a certificate about a canister. The root subnet signs for itself; another shows
// that the root gave it its key and the canister.
func Verify(b, root, canister []byte) (*Certificate, error) {
	c, err := iccert.Parse(b, Decoder.Unmarshal)
	if err != nil {
		return nil, err
	}
	if err := c.Verify(root, canister); err != nil {
		return nil, err
	}
	at, ok := ParseLEB(c.Tree.Leaf([]byte("time")))
	if !ok {
		return nil, fmt.Errorf("%w: it has no time", errCertificate)
	}
	return &Certificate{Time: at, tree: c.Tree}, nil
}

// Leaf is what is at a path, nil where the certificate shows nothing.
func (c *Certificate) Leaf(path ...[]byte) []byte { return c.tree.Leaf(path...) }

// TreeHash is the hash of a tree's node of a kind: "fork", "labeled", "leaf" or "empty".
func TreeHash(kind string, parts ...[]byte) [32]byte { return iccert.TreeHash(kind, parts...) }

// CertifiedTree reads a tree that a canister made itself, if it is the one whose hash the
// certificate holds as the canister's data.
func (c *Certificate) CertifiedTree(b, canister []byte) (func(label string) []byte, error) {
	var v any
	if err := Decoder.Unmarshal(b, &v); err != nil {
		return nil, fmt.Errorf("%w: %w", errCertificate, err)
	}
	t, ok := iccert.ParseTree(v)
	if !ok {
		return nil, fmt.Errorf("%w: no hash tree", errCertificate)
	}
	if h := t.Hash(); !bytes.Equal(h[:], c.Data(canister)) {
		return nil, fmt.Errorf("%w: the canister certified another tree", errCertificate)
	}
	return func(label string) []byte { return t.Leaf([]byte(label)) }, nil
}

// Data is what a canister had certified.
func (c *Certificate) Data(canister []byte) []byte {
	return c.Leaf([]byte("canister"), canister, []byte("certified_data"))
}
