package frost

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"math/big"
	mrand "math/rand/v2"
	"slices"
	"testing"

	"filippo.io/edwards25519"
	"github.com/btcsuite/btcd/btcec/v2/schnorr"
	"github.com/decred/dcrd/dcrec/secp256k1/v4"
)

// curve is the tests' own implementation of a scheme, which uses big.Int and is independent of the package.
type curve struct {
	Scheme
	order  *big.Int
	base   func(k [32]byte) []byte // k·G
	verify func(pub, message, sig []byte) bool
}

func curves() map[string]curve {
	l, _ := new(big.Int).SetString("7237005577332262213973186563042994240857116359379907606001950938285454250989", 10)
	return map[string]curve{
		"BIP-340": {BIP340, secp256k1.Params().N, func(k [32]byte) []byte {
			return secp256k1.PrivKeyFromBytes(k[:]).PubKey().SerializeCompressed()
		}, func(pub, message, sig []byte) bool {
			key, err := schnorr.ParsePubKey(pub[1:])
			s, err2 := schnorr.ParseSignature(sig)
			return errors.Join(err, err2) == nil && s.Verify(message, key)
		}},
		"Ed25519": {Ed25519, l, func(k [32]byte) []byte {
			s, err := new(edwards25519.Scalar).SetCanonicalBytes(little(k))
			if err != nil {
				panic(err)
			}
			return new(edwards25519.Point).ScalarBaseMult(s).Bytes()
		}, func(pub, message, sig []byte) bool { return ed25519.Verify(pub, message, sig) }},
	}
}

func bytes32(x *big.Int) (b [32]byte) {
	x.FillBytes(b[:])
	return b
}

// dealt is a key whose shares have arbitrary x coordinates, like those derived from members' identities.
type dealt struct {
	Job
	child  []byte // the tweaked key
	shares [][32]byte
}

func (c curve) deal(t testing.TB, r *mrand.Rand, m, n int) dealt {
	t.Helper()
	draw := func() *big.Int {
		var b [64]byte
		for i := range b {
			b[i] = byte(r.Uint32())
		}
		return new(big.Int).Mod(new(big.Int).SetBytes(b[:]), c.order)
	}
	polynomial := make([]*big.Int, m)
	for i := range polynomial {
		polynomial[i] = draw()
	}
	var all dealt
	tweak := draw()
	all.Pub, all.Tweak = c.base(bytes32(polynomial[0])), bytes32(tweak)
	all.child = c.base(bytes32(tweak.Add(tweak, polynomial[0]).Mod(tweak, c.order)))
	for i := range n {
		x, y := draw(), new(big.Int)
		for _, a := range slices.Backward(polynomial) {
			y.Mod(y.Add(y.Mul(y, x), a), c.order)
		}
		all.shares = append(all.shares, bytes32(y))
		all.Signers = append(all.Signers, Signer{Position: uint32(i), X: bytes32(x), Pub: c.base(bytes32(y))})
	}
	message := sha256.Sum256([]byte{byte(r.Uint32())})
	all.Message = message[:]
	return all
}

// some keeps m of the holders, in any order.
func (d dealt) some(r *mrand.Rand, m int) dealt {
	out := d
	out.Signers, out.shares = nil, nil
	for _, i := range r.Perm(len(d.shares))[:m] {
		out.Signers, out.shares = append(out.Signers, d.Signers[i]), append(out.shares, d.shares[i])
	}
	return out
}

func (c curve) commit(t testing.TB, d dealt, seed byte) (nonces []*Nonces, commitments []Commitment) {
	t.Helper()
	for i := range d.Signers {
		n, told, err := c.Nonces(d.Job, i, d.shares[i], [32]byte{seed, byte(i)}, []byte("session"))
		if err != nil || len(told.Bytes()) != c.CommitmentSize() {
			t.Fatalf("nonces: %d bytes, %v", len(told.Bytes()), err)
		}
		commitment, err := c.Commitment(told.Bytes())
		if err != nil {
			t.Fatal(err)
		}
		nonces, commitments = append(nonces, n), append(commitments, commitment)
	}
	return nonces, commitments
}

// Any m of n holders make a signature that an independent implementation verifies under the tweaked key.
func TestSign(t *testing.T) {
	for name, c := range curves() {
		r := mrand.New(mrand.NewPCG(1, 2))
		for _, size := range [][2]int{{1, 1}, {2, 3}, {3, 4}, {3, 5}, {7, 10}} {
			for range 6 {
				d := c.deal(t, r, size[0], size[1]).some(r, size[0])
				nonces, commitments := c.commit(t, d, 0)
				var parts [][32]byte
				var sum [64]byte
				for i, n := range nonces {
					s, err := c.Begin(d.Job, commitments)
					if err != nil {
						t.Fatal(err)
					}
					part, err := s.Part(i, d.shares[i], n)
					if err != nil {
						t.Fatalf("%s, %v: %v", name, size, err)
					}
					if parts = append(parts, part); len(parts) == len(nonces) {
						if sum, err = s.Sum(parts); err != nil {
							t.Fatalf("%s, %v: %v", name, size, err)
						}
					}
				}
				if !c.verify(d.child, d.Message, sum[:]) {
					t.Fatalf("%s, %v: the signature does not verify", name, size)
				}
			}
		}
	}
}

// The sender of an invalid partial signature is identified, and nobody else is.
func TestWrongPart(t *testing.T) {
	for name, c := range curves() {
		r := mrand.New(mrand.NewPCG(3, 4))
		d := c.deal(t, r, 3, 5).some(r, 3)
		nonces, commitments := c.commit(t, d, 0)
		s, err := c.Begin(d.Job, commitments)
		if err != nil {
			t.Fatal(err)
		}
		var parts [][32]byte
		for i, n := range nonces {
			part, err := s.Part(i, d.shares[i], n)
			if err != nil {
				t.Fatal(err)
			}
			parts = append(parts, part)
		}
		for liar := range parts {
			for lie, part := range map[string][32]byte{"a bit": {31: parts[liar][31] ^ 1}, "no scalar": [32]byte(bytes.Repeat([]byte{0xff}, 32)), "another's": parts[(liar+1)%3]} {
				spoilt := slices.Clone(parts)
				if spoilt[liar] = part; lie == "a bit" {
					copy(spoilt[liar][:31], parts[liar][:31])
				}
				if _, err := s.Sum(spoilt); !errors.Is(err, ErrPart) {
					t.Errorf("%s, %s: the sum says %v", name, lie, err)
				}
				for i := range spoilt {
					if err := s.Check(i, spoilt[i]); (err == nil) != (i != liar) {
						t.Errorf("%s, %s: signer %d of a spoilt one by %d: %v", name, lie, i, liar, err)
					}
				}
			}
		}
	}
}

// Nonces are used only once, even if the partial signature failed.
func TestNoncesServeOnce(t *testing.T) {
	for name, c := range curves() {
		d := c.deal(t, mrand.New(mrand.NewPCG(5, 6)), 2, 2)
		nonces, commitments := c.commit(t, d, 0)
		s, err := c.Begin(d.Job, commitments)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.Part(0, d.shares[1], nonces[0]); err == nil {
			t.Errorf("%s: a part with another's share", name)
		}
		if _, err := s.Part(0, d.shares[0], nonces[0]); !errors.Is(err, ErrUsed) {
			t.Errorf("%s: nonces served twice: %v", name, err)
		}
		if nonces[1].Forget(); *nonces[1] != (Nonces{used: true}) {
			t.Errorf("%s: forgotten nonces are there", name)
		}
		if _, err := s.Part(1, d.shares[1], nonces[1]); !errors.Is(err, ErrUsed) {
			t.Errorf("%s: forgotten nonces served: %v", name, err)
		}
	}
}

// Anything but the canonical encoding of two group elements is rejected.
func TestCommitments(t *testing.T) {
	lowOrder, _ := hex.DecodeString("26e8958fc2b227b045c3f489f2ef98f0d5dfac05d3c63339b13802886d53fc05")
	identity := append([]byte{1}, make([]byte, 31)...)
	notCanonical, _ := hex.DecodeString("eeffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff7f")
	for name, c := range curves() {
		d := c.deal(t, mrand.New(mrand.NewPCG(7, 8)), 2, 3).some(mrand.New(mrand.NewPCG(7, 8)), 2)
		_, good := c.commit(t, d, 0)
		half, one := c.CommitmentSize()/2, good[1].bytes
		bad := map[string][]byte{
			"empty": {}, "short": one[:len(one)-1], "long": append(bytes.Clone(one), 0), "zeros": make([]byte, 2*half),
			"one half": append(bytes.Clone(one[:half]), make([]byte, half)...),
		}
		if name == "Ed25519" {
			p, err := new(edwards25519.Point).SetBytes(one[half:])
			q, err2 := new(edwards25519.Point).SetBytes(lowOrder)
			if err := errors.Join(err, err2); err != nil {
				t.Fatal(err)
			}
			mixed := p.Add(p, q).Bytes()
			for what, p := range map[string][]byte{"of low order": lowOrder, "partly of low order": mixed, "the identity": identity, "not canonical": notCanonical} {
				bad[what] = append(bytes.Clone(one[:half]), p...)
			}
		}
		for what, b := range bad {
			if _, err := c.Commitment(b); err == nil {
				t.Errorf("%s: a commitment that is %s was taken", name, what)
			}
		}
		if _, err := c.Begin(d.Job, good[:1]); err == nil {
			t.Errorf("%s: one commitment of two", name)
		}
		twice := d.Job
		twice.Signers = []Signer{d.Signers[0], d.Signers[0]}
		if _, err := c.Begin(twice, good); err == nil {
			t.Errorf("%s: one signer twice", name)
		}
	}
}

// Members of different releases must compute the same hashes. Changing a hash changes the protocol, and needs a new
// message type.
func TestSameBytes(t *testing.T) {
	want := map[string]string{
		"BIP-340": "0ccb0fdecda22c61",
		"Ed25519": "01f95304225262a9",
	}
	for name, c := range curves() {
		d := c.deal(t, mrand.New(mrand.NewPCG(9, 10)), 3, 4)
		d.Signers, d.shares = d.Signers[1:], d.shares[1:]
		nonces, commitments := c.commit(t, d, 7)
		s, err := c.Begin(d.Job, commitments)
		if err != nil {
			t.Fatal(err)
		}
		part, err := s.Part(1, d.shares[1], nonces[1])
		if err != nil {
			t.Fatal(err)
		}
		if got := hex.EncodeToString(part[:8]); got != want[name] {
			t.Errorf("%s: a part begins with %s, was %s", name, got, want[name])
		}
	}
}

func BenchmarkSign(b *testing.B) {
	for name, c := range curves() {
		b.Run(name, func(b *testing.B) {
			d := c.deal(b, mrand.New(mrand.NewPCG(1, 1)), 3, 3)
			for b.Loop() { // all three members' work
				var seed [32]byte
				rand.Read(seed[:])
				nonces, commitments := c.commit(b, d, seed[0])
				sessions, parts := make([]Session, 3), make([][32]byte, 3)
				for i := range sessions {
					var err error
					if sessions[i], err = c.Begin(d.Job, commitments); err != nil {
						b.Fatal(err)
					}
					if parts[i], err = sessions[i].Part(i, d.shares[i], nonces[i]); err != nil {
						b.Fatal(err)
					}
				}
				for _, s := range sessions {
					if _, err := s.Sum(parts); err != nil {
						b.Fatal(err)
					}
				}
			}
		})
	}
}
