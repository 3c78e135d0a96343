package frost

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/btcsuite/btcd/btcec/v2/schnorr"
	constanttime "github.com/bytemare/secp256k1"
	"github.com/decred/dcrd/dcrec/secp256k1/v4"
)

// BIP340 makes Bitcoin's Schnorr signatures, which consist of the x coordinate of R followed by s.
var BIP340 Scheme = bip340{}

type (
	bip340 struct{}
	scalar = secp256k1.ModNScalar
	point  = secp256k1.JacobianPoint
)

const bipPoint = 33

func (bip340) CommitmentSize() int { return 2 * bipPoint }

func tagged(tag string, parts ...[]byte) (sum [32]byte) {
	name := sha256.Sum256([]byte(tag))
	h := sha256.New()
	h.Write(name[:])
	h.Write(name[:])
	for _, p := range parts {
		h.Write(p)
	}
	h.Sum(sum[:0])
	return sum
}

func parse(b []byte) (p point, err error) {
	if len(b) != bipPoint {
		return p, fmt.Errorf("a point of %d bytes", len(b))
	}
	pub, err := secp256k1.ParsePubKey(b)
	if err != nil {
		return p, err
	}
	pub.AsJacobian(&p)
	return p, nil
}

func infinite(p *point) bool { return p.Z.IsZero() || p.X.IsZero() && p.Y.IsZero() }

// encode is the compressed form of an affine point, zeros for infinity.
func encode(p *point) []byte {
	if infinite(p) {
		return make([]byte, bipPoint)
	}
	return secp256k1.NewPublicKey(&p.X, &p.Y).SerializeCompressed()
}

func negate(p *point) { p.Y.Normalize().Negate(1).Normalize() }

// key is the tweaked public key, affine.
func (j Job) bipKey() (q point, tweak scalar, err error) {
	if q, err = parse(j.Pub); err != nil {
		return q, tweak, fmt.Errorf("key: %w", err)
	}
	if tweak.SetBytes(&j.Tweak) != 0 {
		return q, tweak, errors.New("the tweak is not a scalar")
	}
	var shift point
	secp256k1.ScalarBaseMultNonConst(&tweak, &shift)
	secp256k1.AddNonConst(&q, &shift, &q)
	if infinite(&q) {
		return q, tweak, errors.New("the tweak yields an invalid key")
	}
	q.ToAffine()
	return q, tweak, nil
}

func (bip340) Nonces(j Job, me int, share, seed [32]byte, session []byte) (*Nonces, Commitment, error) {
	q, _, err := j.bipKey()
	if err != nil {
		return nil, Commitment{}, err
	}
	mask := tagged("BIP0445/aux", seed[:])
	for i := range mask {
		mask[i] ^= share[i]
	}
	defer clear(mask[:])
	in := []byte{bipPoint}
	in = append(in, j.Signers[me].Pub...)
	in = append(append(in, 32), encode(&q)[1:]...)
	in = binary.BigEndian.AppendUint64(append(in, 1), uint64(len(j.Message)))
	in = append(in, j.Message...)
	in = binary.BigEndian.AppendUint32(in, uint32(len(session)))
	in = append(in, session...)

	n := &Nonces{}
	var told []byte
	var points [2]point
	for i, to := range []*[32]byte{&n.hiding, &n.binding} {
		h := tagged("BIP0445/nonce", mask[:], in, []byte{byte(i)})
		var k scalar
		k.SetBytes(&h)
		k.PutBytes(to)
		k.Zero()
		clear(h[:])
		if points[i], err = commitTo(to); err != nil {
			return nil, Commitment{}, err
		}
		told = append(told, encode(&points[i])...)
	}
	return n, Commitment{told, points}, nil
}

// commitTo multiplies the generator by a secret nonce in constant time, and returns the affine point. The point
// arithmetic of dcrd runs in variable time, so this file gives it only public values. Its scalar arithmetic, which
// combines the nonces with the share, runs in constant time, except for the inversion of public values.
func commitTo(nonce *[32]byte) (point, error) {
	k := constanttime.NewScalar()
	defer k.Zero()
	if k.Decode(nonce[:]) != nil || k.IsZero() {
		return point{}, errors.New("a nonce is zero or not a scalar")
	}
	return parse(constanttime.Base().Multiply(k).Encode())
}

type bipSession struct {
	Job
	key         point // with an even y
	keyOdd      bool  // The key was negated to get an even y.
	tweak       scalar
	commitments [][2]point
	nonce       point // R, with an even y
	nonceOdd    bool
	binding     scalar // of the second nonces
	challenge   scalar
}

func (bip340) Commitment(b []byte) (Commitment, error) {
	if len(b) != 2*bipPoint {
		return Commitment{}, fmt.Errorf("a commitment of %d bytes", len(b))
	}
	hiding, err := parse(b[:bipPoint])
	binding, err2 := parse(b[bipPoint:])
	return Commitment{b, [2]point{hiding, binding}}, errors.Join(err, err2)
}

func (bip340) Scalar(part [32]byte) error {
	if new(scalar).SetBytes(&part) != 0 {
		return errScalar
	}
	return nil
}

func (bip340) Begin(j Job, commitments []Commitment) (Session, error) {
	if err := j.check(len(commitments)); err != nil {
		return nil, err
	}
	s := &bipSession{Job: j, commitments: make([][2]point, len(commitments))}
	var err error
	if s.key, s.tweak, err = j.bipKey(); err != nil {
		return nil, err
	}
	var sums [2]point
	for i, c := range commitments {
		var ok bool
		if s.commitments[i], ok = c.points.([2]point); !ok {
			return nil, fmt.Errorf("signer %d: a commitment of another scheme", i)
		}
		for k := range sums {
			secp256k1.AddNonConst(&sums[k], &s.commitments[i][k], &sums[k])
		}
	}
	return s, s.open(sums)
}

// open derives the values that all signers must compute identically from the sums of their commitments.
func (s *bipSession) open(sums [2]point) error {
	var positions []uint32
	for _, x := range s.Signers {
		positions = append(positions, x.Position)
	}
	slices.Sort(positions)
	in := binary.BigEndian.AppendUint32(nil, uint32(4*len(positions)))
	for _, p := range positions {
		in = binary.BigEndian.AppendUint32(in, p)
	}
	for k := range sums {
		sums[k].ToAffine()
		in = append(in, encode(&sums[k])...)
	}
	x := encode(&s.key)[1:]
	h := tagged("BIP0445/noncecoef", in, x, s.Message)
	s.binding.SetBytes(&h)
	secp256k1.ScalarMultNonConst(&s.binding, &sums[1], &s.nonce)
	secp256k1.AddNonConst(&sums[0], &s.nonce, &s.nonce)
	if infinite(&s.nonce) {
		secp256k1.ScalarBaseMultNonConst(new(scalar).SetInt(1), &s.nonce)
	}
	s.nonce.ToAffine()
	h = tagged("BIP0340/challenge", encode(&s.nonce)[1:], x, s.Message)
	s.challenge.SetBytes(&h)
	if s.binding.IsZero() || s.challenge.IsZero() {
		return errors.New("a hash is zero")
	}
	if s.keyOdd = s.key.Y.IsOdd(); s.keyOdd {
		negate(&s.key)
	}
	if s.nonceOdd = s.nonce.Y.IsOdd(); s.nonceOdd {
		negate(&s.nonce)
	}
	return nil
}

// weight returns the factor of signer i's share, which combines the challenge, the Lagrange coefficient and the sign of
// the key.
func (s *bipSession) weight(i int) scalar {
	num, den := *new(scalar).SetInt(1), *new(scalar).SetInt(1)
	var mine scalar
	mine.SetBytes(&s.Signers[i].X)
	for k, other := range s.Signers {
		if k == i {
			continue
		}
		var x, d scalar
		x.SetBytes(&other.X)
		num.Mul(&x)
		d.NegateVal(&mine).Add(&x)
		den.Mul(&d)
	}
	num.Mul(den.InverseNonConst()).Mul(&s.challenge)
	if s.keyOdd {
		num.Negate()
	}
	return num
}

func (s *bipSession) Part(me int, share [32]byte, n *Nonces) (part [32]byte, err error) {
	hiding, binding, err := n.take()
	if err != nil {
		return part, err
	}
	var d, e, x scalar
	defer func() { d.Zero(); e.Zero(); x.Zero(); clear(hiding[:]); clear(binding[:]) }()
	d.SetBytes(&hiding)
	e.SetBytes(&binding)
	if x.SetBytes(&share) != 0 || x.IsZero() {
		return part, errors.New("the share is not a scalar")
	}
	d.Add(e.Mul(&s.binding))
	if s.nonceOdd {
		d.Negate()
	}
	weight := s.weight(me)
	part = d.Add(x.Mul(&weight)).Bytes()
	// A partial signature that a hardware fault has corrupted could reveal the share.
	if err := s.Check(me, part); err != nil {
		return [32]byte{}, fmt.Errorf("own part: %w", err)
	}
	return part, nil
}

func (s *bipSession) Check(i int, part [32]byte) error {
	var z scalar
	if z.SetBytes(&part) != 0 {
		return errScalar
	}
	pub, err := parse(s.Signers[i].Pub)
	if err != nil {
		return fmt.Errorf("public share: %w", err)
	}
	var left, right, share point
	secp256k1.ScalarBaseMultNonConst(&z, &left)
	secp256k1.ScalarMultNonConst(&s.binding, &s.commitments[i][1], &right)
	secp256k1.AddNonConst(&s.commitments[i][0], &right, &right)
	if s.nonceOdd {
		negate(&right)
	}
	weight := s.weight(i)
	secp256k1.ScalarMultNonConst(&weight, &pub, &share)
	secp256k1.AddNonConst(&right, &share, &right)
	if !left.EquivalentNonConst(&right) {
		return ErrPart
	}
	return nil
}

func (s *bipSession) Sum(parts [][32]byte) (sig [64]byte, err error) {
	if len(parts) != len(s.Signers) {
		return sig, fmt.Errorf("%d parts of %d signers", len(parts), len(s.Signers))
	}
	sum := s.tweak
	sum.Mul(&s.challenge)
	if s.keyOdd {
		sum.Negate()
	}
	for i := range parts {
		var z scalar
		if z.SetBytes(&parts[i]) != 0 {
			return sig, fmt.Errorf("signer %d: %w", i, errScalar)
		}
		sum.Add(&z)
	}
	copy(sig[:32], encode(&s.nonce)[1:])
	sum.PutBytesUnchecked(sig[32:])
	made, err := schnorr.ParseSignature(sig[:])
	if err != nil || !made.Verify(s.Message, secp256k1.NewPublicKey(&s.key.X, &s.key.Y)) {
		return [64]byte{}, ErrPart
	}
	return sig, nil
}
