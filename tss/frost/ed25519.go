package frost

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha512"
	"errors"
	"fmt"
	"slices"

	"filippo.io/edwards25519"
	"filippo.io/edwards25519/field"
)

// Ed25519 makes signatures that crypto/ed25519 verifies.
var Ed25519 Scheme = edwards{}

type edwards struct{}

const edPoint = 32

func (edwards) CommitmentSize() int { return 2 * edPoint }

// reduced is RFC 9591's hash to a scalar, with a domain label.
func reduced(name string, parts ...[]byte) *edwards25519.Scalar {
	s, err := new(edwards25519.Scalar).SetUniformBytes(hashed(name, parts...))
	if err != nil {
		panic(err) // SHA-512 has 64 bytes
	}
	return s
}

func hashed(name string, parts ...[]byte) []byte {
	h := sha512.New()
	if name != "" {
		h.Write([]byte("FROST-ED25519-SHA512-v1" + name))
	}
	for _, p := range parts {
		h.Write(p)
	}
	return h.Sum(nil)
}

func little(b [32]byte) []byte {
	slices.Reverse(b[:])
	return b[:]
}

func bigEndian(s *edwards25519.Scalar) (b [32]byte) {
	copy(b[:], s.Bytes())
	slices.Reverse(b[:])
	return b
}

func edScalar(b [32]byte) (*edwards25519.Scalar, error) {
	return new(edwards25519.Scalar).SetCanonicalBytes(little(b))
}

// below is l - 1, where l is the order of the group.
var below = func() *edwards25519.Scalar {
	one, err := new(edwards25519.Scalar).SetCanonicalBytes(append([]byte{1}, make([]byte, 31)...))
	if err != nil {
		panic(err)
	}
	return one.Negate(one)
}()

// edParse decodes an element of the prime-order subgroup. Only for such an element is l - 1 times it equal to its
// negative. Its y must be below the field's prime, and its sign has only one encoding.
func edParse(b []byte) (*edwards25519.Point, error) {
	p, err := new(edwards25519.Point).SetBytes(b)
	if err != nil {
		return nil, err
	}
	y, err := new(field.Element).SetBytes(b)
	if err != nil {
		return nil, err
	}
	canonical := y.Bytes()
	canonical[edPoint-1] |= b[edPoint-1] & 0x80
	negative := new(edwards25519.Point).VarTimeDoubleScalarBaseMult(below, p, new(edwards25519.Scalar))
	if !bytes.Equal(canonical, b) || p.Equal(edwards25519.NewIdentityPoint()) == 1 || negative.Negate(negative).Equal(p) != 1 {
		return nil, errors.New("not an element of the group")
	}
	return p, nil
}

func (j Job) edKey() (q *edwards25519.Point, tweak *edwards25519.Scalar, err error) {
	if q, err = new(edwards25519.Point).SetBytes(j.Pub); err != nil {
		return nil, nil, fmt.Errorf("key: %w", err)
	}
	if tweak, err = edScalar(j.Tweak); err != nil {
		return nil, nil, fmt.Errorf("tweak: %w", err)
	}
	q.Add(q, new(edwards25519.Point).ScalarBaseMult(tweak))
	if q.Equal(edwards25519.NewIdentityPoint()) == 1 {
		return nil, nil, errors.New("the tweak yields an invalid key")
	}
	return q, tweak, nil
}

func (edwards) Nonces(j Job, me int, share, seed [32]byte, session []byte) (*Nonces, Commitment, error) {
	secret := little(share)
	defer clear(secret)
	n := &Nonces{}
	var told []byte
	var points [2]*edwards25519.Point
	for i, to := range []*[32]byte{&n.hiding, &n.binding} {
		// RFC 9591 takes 32 random bytes for each nonce.
		random := sha512.Sum512_256(append(append([]byte{byte(i)}, seed[:]...), session...))
		k := reduced("nonce", random[:], secret)
		clear(random[:])
		if k.Equal(new(edwards25519.Scalar)) == 1 {
			return nil, Commitment{}, errors.New("a nonce is zero")
		}
		*to = bigEndian(k)
		points[i] = new(edwards25519.Point).ScalarBaseMult(k)
		told = append(told, points[i].Bytes()...)
	}
	return n, Commitment{told, points}, nil
}

type edSession struct {
	Job
	key         []byte // tweaked
	tweak       *edwards25519.Scalar
	commitments [][2]*edwards25519.Point
	binding     []*edwards25519.Scalar // of each signer's second nonce
	nonce       []byte
	challenge   *edwards25519.Scalar
}

func (edwards) Commitment(b []byte) (Commitment, error) {
	if len(b) != 2*edPoint {
		return Commitment{}, fmt.Errorf("a commitment of %d bytes", len(b))
	}
	hiding, err := edParse(b[:edPoint])
	binding, err2 := edParse(b[edPoint:])
	return Commitment{b, [2]*edwards25519.Point{hiding, binding}}, errors.Join(err, err2)
}

func (edwards) Scalar(part [32]byte) error {
	if _, err := edScalar(part); err != nil {
		return errScalar
	}
	return nil
}

func (edwards) Begin(j Job, commitments []Commitment) (Session, error) {
	if err := j.check(len(commitments)); err != nil {
		return nil, err
	}
	q, tweak, err := j.edKey()
	if err != nil {
		return nil, err
	}
	s := &edSession{Job: j, key: q.Bytes(), tweak: tweak}
	order := make([]int, len(j.Signers))
	for i, c := range commitments {
		order[i] = i
		both, ok := c.points.([2]*edwards25519.Point)
		if !ok {
			return nil, fmt.Errorf("signer %d: a commitment of another scheme", i)
		}
		s.commitments = append(s.commitments, both)
	}
	slices.SortFunc(order, func(a, b int) int { return bytes.Compare(j.Signers[a].X[:], j.Signers[b].X[:]) })
	var list []byte
	for _, i := range order {
		list = append(append(list, little(j.Signers[i].X)...), commitments[i].bytes...)
	}
	message, all := hashed("msg", j.Message), hashed("com", list)
	var bound []*edwards25519.Point
	for i, x := range j.Signers {
		s.binding = append(s.binding, reduced("rho", s.key, message, all, little(x.X)))
		bound = append(bound, s.commitments[i][1])
	}
	nonce := new(edwards25519.Point).VarTimeMultiScalarMult(s.binding, bound)
	for _, c := range s.commitments {
		nonce.Add(nonce, c[0])
	}
	s.nonce = nonce.Bytes()
	s.challenge = reduced("", s.nonce, s.key, j.Message)
	return s, nil
}

// weight returns the factor of signer i's share, which combines the challenge and the Lagrange coefficient.
func (s *edSession) weight(i int) (*edwards25519.Scalar, error) {
	mine, err := edScalar(s.Signers[i].X)
	if err != nil {
		return nil, err
	}
	w, den := new(edwards25519.Scalar).Set(s.challenge), (*edwards25519.Scalar)(nil)
	for k, other := range s.Signers {
		if k == i {
			continue
		}
		x, err := edScalar(other.X)
		if err != nil {
			return nil, err
		}
		w.Multiply(w, x)
		if x.Subtract(x, mine); den != nil {
			x.Multiply(x, den)
		}
		den = x
	}
	if den != nil {
		w.Multiply(w, den.Invert(den))
	}
	return w, nil
}

func (s *edSession) Part(me int, share [32]byte, n *Nonces) (part [32]byte, err error) {
	hiding, binding, err := n.take()
	if err != nil {
		return part, err
	}
	defer func() { clear(hiding[:]); clear(binding[:]) }()
	d, err := edScalar(hiding)
	e, err2 := edScalar(binding)
	x, err3 := edScalar(share)
	w, err4 := s.weight(me)
	if err := errors.Join(err, err2, err3, err4); err != nil {
		return part, err
	}
	d.MultiplyAdd(e, s.binding[me], d)
	part = bigEndian(d.MultiplyAdd(w, x, d))
	if err := s.Check(me, part); err != nil { // as with BIP340
		return [32]byte{}, fmt.Errorf("own part: %w", err)
	}
	return part, nil
}

func (s *edSession) Check(i int, part [32]byte) error {
	z, err := edScalar(part)
	if err != nil {
		return errScalar
	}
	pub, err := new(edwards25519.Point).SetBytes(s.Signers[i].Pub)
	w, err2 := s.weight(i)
	if err := errors.Join(err, err2); err != nil {
		return fmt.Errorf("public share: %w", err)
	}
	hiding, binding := s.commitments[i][0], s.commitments[i][1]
	rest := new(edwards25519.Point).VarTimeMultiScalarMult([]*edwards25519.Scalar{w, s.binding[i]}, []*edwards25519.Point{pub, binding})
	if rest.Add(rest, hiding).Equal(new(edwards25519.Point).ScalarBaseMult(z)) != 1 {
		return ErrPart
	}
	return nil
}

func (s *edSession) Sum(parts [][32]byte) (sig [64]byte, err error) {
	if len(parts) != len(s.Signers) {
		return sig, fmt.Errorf("%d parts of %d signers", len(parts), len(s.Signers))
	}
	sum := new(edwards25519.Scalar).Multiply(s.challenge, s.tweak)
	for i, p := range parts {
		z, err := edScalar(p)
		if err != nil {
			return sig, fmt.Errorf("signer %d: %w", i, errScalar)
		}
		sum.Add(sum, z)
	}
	made := slices.Concat(s.nonce, sum.Bytes())
	if !ed25519.Verify(s.key, s.Message, made) {
		return sig, ErrPart
	}
	return [64]byte(made), nil
}
