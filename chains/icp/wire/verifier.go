package wire

import (
	"bytes"
	"sync"

	"github.com/fxamacker/cbor/v2"

	"github.com/coffer-network/coffer/internal/iccert"
)

// Verifier verifies the certificates of one network. It remembers to which key the root has delegated each
// canister, which saves one of the two BLS signatures in later certificates. It is safe for concurrent use.
//
// The cache does not weaken the check: Verify ignores the age of a delegation, so whoever can sign with a
// remembered key could also attach the delegation that was verified.
type Verifier struct {
	root []byte
	keys sync.Map // by canister, the subnet's key in the delegation that was verified last
}

// NewVerifier returns a Verifier for the network with the given root key.
func NewVerifier(root []byte) *Verifier { return &Verifier{root: root} }

// Verify is like the function Verify, but does not check a delegation that names the remembered key.
func (v *Verifier) Verify(b, canister []byte) (*Certificate, error) {
	bare, key := withoutDelegation(b)
	if known, ok := v.keys.Load(string(canister)); ok && bytes.Equal(known.([]byte), key) {
		return Verify(bare, key, canister)
	}
	c, err := Verify(b, v.root, canister)
	if err == nil && len(key) > 0 {
		v.keys.Store(string(canister), key)
	}
	return c, err
}

// withoutDelegation returns a certificate as its subnet signed it, and the key that its delegation claims for
// that subnet. It returns nothing for a certificate that is malformed or has no delegation.
func withoutDelegation(b []byte) (bare, key []byte) {
	var c struct {
		Tree       cbor.RawMessage `cbor:"tree"`
		Signature  []byte          `cbor:"signature"`
		Delegation *struct {
			Subnet      []byte `cbor:"subnet_id"`
			Certificate []byte `cbor:"certificate"`
		} `cbor:"delegation,omitempty"`
	}
	if Decoder.Unmarshal(b, &c) != nil || c.Delegation == nil {
		return nil, nil
	}
	parent, err := iccert.Parse(c.Delegation.Certificate, Decoder.Unmarshal)
	if err != nil {
		return nil, nil
	}
	key = parent.Tree.Leaf([]byte("subnet"), c.Delegation.Subnet, []byte("public_key"))
	c.Delegation = nil
	if bare, err = cbor.Marshal(c); err != nil {
		return nil, nil
	}
	return bare, key
}
