package wire

import (
	"bytes"
	"fmt"

	"github.com/fxamacker/cbor/v2"

	"github.com/coffer-network/coffer/internal/cborshape"
	"github.com/coffer-network/coffer/internal/iccert"
)

// Certificate is a part of the network's state at one time, signed by a subnet.
type Certificate struct {
	Time uint64 // ns
	tree iccert.Tree
}

// Decoder decodes the responses of replicas, whose hash trees can be deeply nested. Replicas write a query
// reply as a map of indefinite length, to which the same limits of size and nesting apply.
var Decoder cbor.DecMode = limitedDecoder{iccert.Decoder}

// maxItems limits the CBOR items of a response or a certificate, which has a few hundred. Hash trees are decoded
// without a type, so an item can take 170 bytes.
const maxItems = 1 << 16

type limitedDecoder struct{ cbor.DecMode }

func (d limitedDecoder) Unmarshal(b []byte, v any) error {
	if items, _ := cborshape.Count(b); items > maxItems {
		return fmt.Errorf("the response has %d CBOR items, but the limit is %d", items, maxItems)
	}
	return d.DecMode.Unmarshal(b, v)
}

var errCertificate = iccert.ErrRejected

// Verify parses and verifies a certificate about a canister. The root subnet signs with the root key. Any
// other subnet must include the root's delegation for its key and for the canister.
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

// Leaf returns the value at a path, or nil if the certificate does not show it.
func (c *Certificate) Leaf(path ...[]byte) []byte { return c.tree.Leaf(path...) }

// CertifiedTree parses a canister's own hash tree, verifies that its hash is the canister's certified data,
// and returns a function that looks up its leaves.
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

// Data returns the certified data of a canister.
func (c *Certificate) Data(canister []byte) []byte {
	return c.Leaf([]byte("canister"), canister, []byte("certified_data"))
}
