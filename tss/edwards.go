package tss

import (
	"crypto/elliptic"
	"math/big"

	"filippo.io/edwards25519"
	"filippo.io/edwards25519/field"
	lib "github.com/bnb-chain/tss-lib/v2/tss"
)

// edwardsCurve is the library's Ed25519 with the scalar multiplication of package edwards25519. The library's own takes
// several square roots for each set bit of a scalar, so it is slow and its timing leaks secrets.
type edwardsCurve struct{ elliptic.Curve }

// edwards is registered under the name of the library's curve, because stored points refer to that name.
var edwards = func() edwardsCurve {
	own, _ := lib.GetCurveByName(lib.Ed25519)
	c := edwardsCurve{own}
	lib.RegisterCurve(lib.Ed25519, c)
	return c
}()

func (c edwardsCurve) ScalarBaseMult(k []byte) (x, y *big.Int) {
	return c.ScalarMult(c.Params().Gx, c.Params().Gy, k)
}

// ScalarMult returns nil for an invalid point, as the library does when it detects one.
func (c edwardsCurve) ScalarMult(px, py *big.Int, k []byte) (x, y *big.Int) {
	p := edwardsPoint(px, py)
	if p == nil {
		return nil, nil
	}
	// kP = (k/8)·8P + (k%8)·P. Only the order of 8P is known, so only its scalar may be reduced.
	eights, rest := new(big.Int).DivMod(new(big.Int).SetBytes(k), big.NewInt(8), new(big.Int))
	q := new(edwards25519.Point).MultByCofactor(p)
	q.ScalarMult(c.scalar(eights), q)
	return edwardsAffine(q.Add(q, p.ScalarMult(c.scalar(rest), p)))
}

func (c edwardsCurve) scalar(k *big.Int) *edwards25519.Scalar {
	b := new(big.Int).Mod(k, c.Params().N).FillBytes(make([]byte, 32))
	return must(new(edwards25519.Scalar).SetCanonicalBytes(reversed(b)))
}

// edwardsPoint returns the point with exactly these coordinates, of any order, or nil if there is none.
func edwardsPoint(x, y *big.Int) *edwards25519.Point {
	if y.BitLen() > 255 {
		return nil
	}
	p, err := new(edwards25519.Point).SetBytes(edwardsBytes(x, y))
	if err != nil {
		return nil
	}
	// Decoding reduces y and recovers x from it, so both must be compared with the input.
	if px, py := edwardsAffine(p); px.Cmp(x) != 0 || py.Cmp(y) != 0 {
		return nil
	}
	return p
}

func edwardsAffine(p *edwards25519.Point) (x, y *big.Int) {
	px, py, z, _ := p.ExtendedCoordinates()
	z.Invert(z)
	number := func(e *field.Element) *big.Int { return new(big.Int).SetBytes(reversed(e.Multiply(e, z).Bytes())) }
	return number(px), number(py)
}
