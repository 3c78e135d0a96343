// Package iccerttest issues delegations with canister signatures for tests, on a network whose keys
// it holds.
package iccerttest

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"math/big"
	"slices"

	bls "github.com/consensys/gnark-crypto/ecc/bls12-381"
	"github.com/fxamacker/cbor/v2"

	"github.com/coffer-network/coffer/internal/iccert"
)

// Key is the secret BLS key of a subnet.
type Key int64

// The keys that [NewSession] uses.
const (
	Root Key = iota + 1001
	Subnet
)

// DER is the public key.
func (k Key) DER() []byte {
	key := new(bls.G2Affine).ScalarMultiplicationBase(big.NewInt(int64(k))).Bytes()
	return append([]byte(iccert.KeyPrefix), key[:]...)
}

// Hex is the public key as a genesis lists it.
func (k Key) Hex() string { return hex.EncodeToString(k.DER()) }

// Certify signs a hash tree, and returns the fields of the certificate.
func (k Key) Certify(tree any) map[string]any {
	point := must(bls.HashToG1(append([]byte(iccert.StateRoot), hash(tree)...), []byte(iccert.SignatureDomain)))
	signature := point.ScalarMultiplication(&point, big.NewInt(int64(k))).Bytes()
	return map[string]any{"tree": tree, "signature": signature[:]}
}

// Session describes a delegation to an Ed25519 session key. Tests change its fields to make faulty ones.
type Session struct {
	Canister, Seed []byte
	Key            ed25519.PrivateKey
	Expiration     uint64 // ns

	Certifier Key       // signs the canister's data
	Delegator Key       // delegates to Subnet; 0 if the certificate has no subnet delegation
	Range     [2][]byte // of the canisters that Subnet hosts
	Type      string    // of Subnet; empty if the delegation does not show it
	Sharded   bool      // the range is under /canister_ranges
	Target    []byte    // a canister to which the delegation is restricted
	Leaf      []byte    // the value that represents the signature
}

// NewSession returns a valid session that ends at a time in seconds.
func NewSession(ends uint64) Session {
	canister := []byte{0, 0, 0, 0, 0, 0, 0, 7, 1, 1}
	return Session{
		Canister: canister, Seed: sum([]byte("user")), Key: ed25519.NewKeyFromSeed(sum([]byte("session"))), Expiration: ends * 1e9,
		Certifier: Subnet, Delegator: Root, Range: [2][]byte{canister, canister}, Type: "system", Leaf: []byte{},
	}
}

// PublicKey is the identity's canister signature key in DER.
func (s Session) PublicKey() []byte {
	bits := slices.Concat([]byte{0, byte(len(s.Canister))}, s.Canister, s.Seed)
	algorithm := must(hex.DecodeString("300c060a2b0601040183b8430102"))
	return slices.Concat([]byte{0x30, byte(len(algorithm) + 2 + len(bits))}, algorithm, []byte{3, byte(len(bits))}, bits)
}

// Principal is the identity's principal in bytes.
func (s Session) Principal() []byte {
	h := sha256.Sum224(s.PublicKey())
	return append(h[:], 2)
}

// Ed25519DER is the public half of a key in DER.
func Ed25519DER(key ed25519.PrivateKey) []byte {
	return append(must(hex.DecodeString("302a300506032b6570032100")), key[ed25519.SeedSize:]...)
}

// DelegationMessage returns the message that the issuer of a delegation signs. The target may be nil.
func DelegationMessage(key []byte, expiration uint64, target []byte) []byte {
	field := func(name string, value []byte) []byte { return append(sum([]byte(name)), sum(value)...) }
	fields := [][]byte{field("pubkey", key), field("expiration", binary.AppendUvarint(nil, expiration))}
	if target != nil {
		fields = append(fields, field("targets", sum(target)))
	}
	slices.SortFunc(fields, bytes.Compare)
	return append([]byte("\x1aic-request-auth-delegation"), sum(slices.Concat(fields...))...)
}

// CanisterSignature returns the tree in which the canister signs the delegation, and the fields of its certificate.
func (s Session) CanisterSignature() (tree any, certificate map[string]any) {
	tree = Path(s.Leaf, []byte("sig"), sum(s.Seed), sum(DelegationMessage(Ed25519DER(s.Key), s.Expiration, s.Target)))
	certificate = s.Certifier.Certify(Path(hash(tree), []byte("canister"), s.Canister, []byte("certified_data")))
	if s.Delegator == 0 {
		return tree, certificate
	}
	id, ranges := []byte("subnet id"), Marshal([][2][]byte{s.Range})
	listed := Path(ranges, []byte("subnet"), id, []byte("canister_ranges"))
	if s.Sharded {
		listed = Path(ranges, []byte("canister_ranges"), id, s.Range[0])
	}
	state := []any{uint64(1), listed, Path(Subnet.DER(), []byte("subnet"), id, []byte("public_key"))}
	if s.Type != "" {
		state = []any{uint64(1), state, Path([]byte(s.Type), []byte("subnet"), id, []byte("type"))}
	}
	certificate["delegation"] = map[string]any{"subnet_id": id, "certificate": Marshal(s.Delegator.Certify(state))}
	return tree, certificate
}

// Delegation returns the fields of the signed delegation.
func (s Session) Delegation() map[string]any {
	tree, certificate := s.CanisterSignature()
	signature := Marshal(map[string]any{"tree": tree, "certificate": Marshal(certificate)})
	return map[string]any{"pubkey": Ed25519DER(s.Key), "expiration": s.Expiration, "signature": signature}
}

// Sign returns the ic-delegation signature of a request.
func (s Session) Sign(text string) string {
	return Encode(ed25519.Sign(s.Key, []byte("\x0ecoffer-request"+text)), s.Delegation())
}

// Encode joins a session key's signature and its delegations.
func Encode(signature []byte, delegations ...map[string]any) string {
	return base64.StdEncoding.EncodeToString(Marshal(map[string]any{"signature": signature, "delegations": append([]map[string]any{}, delegations...)}))
}

// Path is the hash tree that has one leaf under these labels.
func Path(leaf []byte, labels ...[]byte) any {
	tree := []any{uint64(3), leaf}
	for _, label := range slices.Backward(labels) {
		tree = []any{uint64(2), label, tree}
	}
	return tree
}

// Marshal encodes a value as deterministic CBOR.
func Marshal(v any) []byte { return must(must(cbor.CoreDetEncOptions().EncMode()).Marshal(v)) }

func hash(tree any) []byte {
	t, ok := iccert.ParseTree(tree)
	if !ok {
		panic("iccerttest: not a hash tree")
	}
	h := t.Hash()
	return h[:]
}

func sum(b []byte) []byte {
	h := sha256.Sum256(b)
	return h[:]
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
