package address

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha512"
	"slices"
	"testing"

	"filippo.io/edwards25519"
	voi "github.com/oasisprotocol/curve25519-voi/primitives/ed25519"
	"pgregory.net/rapid"
)

// Released nodes verify with the standard library, so any other verdict would split a cluster. Verifiers
// differ on points with a component of small order, and on encodings that are not canonical.
func TestEd25519VerdictsEqualTheStandardLibrary(t *testing.T) {
	var torsion []*edwards25519.Point
	var odd [][]byte // encodings of small order, or above the prime
	for _, y := range smallOrderY {
		for _, sign := range []byte{0, 0x80} {
			encoded := y
			encoded[31] |= sign
			p, err := new(edwards25519.Point).SetBytes(encoded[:])
			if err != nil {
				t.Fatal(err)
			}
			above := fieldPrime
			above[0], above[31] = above[0]+y[0]%2, above[31]|sign
			torsion, odd = append(torsion, p), append(odd, encoded[:], above[:])
		}
	}
	verdicts := map[bool]int{}
	rapid.Check(t, func(t *rapid.T) {
		point := func(name string) (*edwards25519.Scalar, []byte) {
			if rapid.IntRange(0, 3).Draw(t, name+" is odd") == 0 {
				return edwards25519.NewScalar(), rapid.SampledFrom(odd).Draw(t, name)
			}
			seed := sha512.Sum512(rapid.SliceOf(rapid.Byte()).Draw(t, name))
			secret, _ := edwards25519.NewScalar().SetUniformBytes(seed[:])
			p := new(edwards25519.Point).ScalarBaseMult(secret)
			if rapid.Bool().Draw(t, name+" has torsion") {
				p.Add(p, rapid.SampledFrom(torsion).Draw(t, "torsion"))
			}
			return secret, p.Bytes()
		}
		a, key := point("key")
		r, commitment := point("commitment")
		for i := range byte(16) { // A component of small order cancels for some messages.
			message := []byte{i}
			hash := sha512.Sum512(slices.Concat(commitment, key, message))
			k, _ := edwards25519.NewScalar().SetUniformBytes(hash[:])
			sig := slices.Concat(commitment, k.MultiplyAdd(k, a, r).Bytes())
			switch i {
			case 0:
				sig[rapid.IntRange(0, 63).Draw(t, "byte")] ^= 1 << rapid.IntRange(0, 7).Draw(t, "bit")
			case 1:
				addGroupOrder(sig[32:])
			}
			want := ed25519.Verify(key, message, sig)
			if verdicts[want]++; voi.VerifyWithOptions(key, message, sig, likeStandardLibrary) != want {
				t.Fatalf("key %x, message %x, signature %x: the standard library says %v", key, message, sig, want)
			}
		}
	})
	if verdicts[true] == 0 || verdicts[false] == 0 {
		t.Errorf("verdicts: %v", verdicts)
	}
}

// addGroupOrder makes a scalar's encoding not canonical.
func addGroupOrder(scalar []byte) {
	order, carry := yOf("edd3f55c1a631258d69cf7a2def9de1400000000000000000000000000000010"), 0
	for i := range scalar {
		carry += int(scalar[i]) + int(order[i])
		scalar[i], carry = byte(carry), carry>>8
	}
}

func BenchmarkEd25519(b *testing.B) {
	secret, message := ed25519.NewKeyFromSeed(make([]byte, 32)), bytes.Repeat([]byte("request "), 40)
	key, sig := secret.Public().(ed25519.PublicKey), ed25519.Sign(secret, message)
	b.Run("standard", func(b *testing.B) {
		for b.Loop() {
			ed25519.Verify(key, message, sig)
		}
	})
	b.Run("coffer", func(b *testing.B) {
		for b.Loop() {
			verifyEd25519([32]byte(key), message, sig)
		}
	})
}
