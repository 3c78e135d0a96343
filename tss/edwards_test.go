package tss

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math/big"
	"math/rand/v2"
	"testing"

	"filippo.io/edwards25519"
	"github.com/bnb-chain/tss-lib/v2/crypto"
	lib "github.com/bnb-chain/tss-lib/v2/tss"
)

// arithmetic is the part of a curve that the library calls. crypto/elliptic deprecates these methods for its own
// curves.
type arithmetic interface {
	Add(x1, y1, x2, y2 *big.Int) (x, y *big.Int)
	ScalarMult(px, py *big.Int, k []byte) (x, y *big.Int)
	ScalarBaseMult(k []byte) (x, y *big.Int)
}

// Members of the previous release multiply with the library's curve. The test fails if k is reduced as a whole.
func TestEdwardsMultipliesAsTheLibrary(t *testing.T) {
	theirs, p := arithmetic(lib.Edwards()), edwards.Params()
	ofOrder8 := must(hex.DecodeString("26e8958fc2b227b045c3f489f2ef98f0d5dfac05d3c63339b13802886d53fc05"))
	tx, ty := edwardsAffine(must(new(edwards25519.Point).SetBytes(ofOrder8)))
	mx, my := theirs.Add(p.Gx, p.Gy, tx, ty)

	scalars := [][]byte{nil, {0}, {1}, {7}, {8}, {0, 9}, below(p.N).Bytes(), p.N.Bytes(), new(big.Int).Lsh(p.N, 3).Bytes()}
	rng := rand.NewChaCha8([32]byte{})
	for _, size := range []int{16, 31, 32, 32, 33, 70} {
		k := make([]byte, size)
		must(rng.Read(k))
		scalars = append(scalars, k)
	}
	for _, k := range scalars {
		for name, at := range map[string][2]*big.Int{"base": {p.Gx, p.Gy}, "identity": {new(big.Int), one}, "of order 8": {tx, ty}, "mixed": {mx, my}} {
			if got, want := fmt.Sprint(edwards.ScalarMult(at[0], at[1], k)), fmt.Sprint(theirs.ScalarMult(at[0], at[1], k)); got != want {
				t.Errorf("%x times the point %s: %s, want %s", k, name, got, want)
			}
		}
		if got, want := fmt.Sprint(edwards.ScalarBaseMult(k)), fmt.Sprint(theirs.ScalarBaseMult(k)); got != want {
			t.Errorf("%x times the base: %s, want %s", k, got, want)
		}
	}
	for name, at := range map[string][2]*big.Int{
		"another x": {new(big.Int).Add(p.Gx, two), p.Gy}, "y without an x": {p.Gx, two},
		"y not reduced": {new(big.Int), new(big.Int).Add(p.P, one)}, "y too long": {p.Gx, new(big.Int).Lsh(p.Gy, 8)},
	} {
		if x, y := edwards.ScalarMult(at[0], at[1], []byte{1}); x != nil || y != nil {
			t.Errorf("%s is taken for a point", name)
		}
	}
}

// Key shares store points in this form, which must survive upgrades and downgrades.
func TestEdwardsPointsAreStoredAsBefore(t *testing.T) {
	stored := fmt.Sprintf(`{"Curve":"ed25519","Coords":[%d,%d]}`, edwards.Params().Gx, edwards.Params().Gy)
	if got, err := json.Marshal(crypto.ScalarBaseMult(edwards, one)); err != nil || string(got) != stored {
		t.Errorf("written as %s, %v", got, err)
	}
	var p crypto.ECPoint
	if err := json.Unmarshal([]byte(stored), &p); err != nil || p.Curve() != edwards {
		t.Errorf("read as a point of %T, %v", p.Curve(), err)
	}
}

func BenchmarkEdwards(b *testing.B) {
	k := new(big.Int).Div(edwards.Params().N, big.NewInt(3)).Bytes()
	for name, curve := range map[string]arithmetic{"ours": edwards, "library": lib.Edwards()} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				curve.ScalarBaseMult(k)
			}
		})
	}
}
