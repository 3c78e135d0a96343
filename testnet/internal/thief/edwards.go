package thief

import (
	"crypto/sha512"
	"math/big"
	"slices"

	"filippo.io/edwards25519"

	"github.com/coffer-network/coffer/chains"
)

// edwardsKey is an Ed25519 private key. Package ed25519 cannot use it, because it has no seed.
type edwardsKey struct{ secret *edwards25519.Scalar }

// edwardsOrder returns the order of Ed25519's base point.
func edwardsOrder() *big.Int {
	order, _ := new(big.Int).SetString("1000000000000000000000000000000014def9dea2f79cd65812631a5cf5d3ed", 16)
	return order
}

// edwardsChild returns the key that is derived with a big-endian offset.
func (t *Thieves) edwardsChild(delta [32]byte) edwardsKey {
	wide := new(big.Int).Add(t.edwards, new(big.Int).SetBytes(delta[:])).FillBytes(make([]byte, sha512.Size))
	slices.Reverse(wide)
	return edwardsKey{reduce([sha512.Size]byte(wide))}
}

// reduce returns a little-endian number modulo the group's order.
func reduce(wide [sha512.Size]byte) *edwards25519.Scalar {
	s, err := edwards25519.NewScalar().SetUniformBytes(wide[:])
	if err != nil {
		panic(err) // It fails only for another length.
	}
	return s
}

func (k edwardsKey) public() []byte { return new(edwards25519.Point).ScalarBaseMult(k.secret).Bytes() }

// sign makes a signature that verifies under RFC 8032.
func (k edwardsKey) sign(message []byte) chains.Signature {
	nonce := edwardsKey{reduce(sha512.Sum512(slices.Concat(k.secret.Bytes(), message)))}
	challenge := reduce(sha512.Sum512(slices.Concat(nonce.public(), k.public(), message)))
	s := edwards25519.NewScalar().MultiplyAdd(challenge, k.secret, nonce.secret)
	return chains.Signature{R: [32]byte(nonce.public()), S: [32]byte(s.Bytes())}
}
