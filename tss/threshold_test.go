package tss_test

import (
	"bytes"
	"encoding/json"
	"math/big"
	"testing"

	"github.com/decred/dcrd/dcrec/secp256k1/v4"

	"github.com/coffer-network/coffer/tss/tsstest"
)

// Members that pool their key shares outside any session get the private key if they are m, and
// another number if they are fewer.
func TestMSharesGiveTheKeyAndFewerDoNot(t *testing.T) {
	const n, m = 4, 3
	shares, pub := tsstest.Deal(t, cluster, ecdsaKey, 1, 2, n, m)
	type point struct{ ShareID, Xi *big.Int }
	var points []point
	for _, s := range shares {
		var p point
		if json.Unmarshal(s.Secret, &p) != nil {
			t.Fatal("a key share does not decode")
		}
		points = append(points, p)
	}
	order := secp256k1.Params().N
	for set := 1; set < 1<<n; set++ {
		var pooled []point
		for i, p := range points {
			if set>>i&1 == 1 {
				pooled = append(pooled, p)
			}
		}
		secret := new(big.Int) // Lagrange interpolation at zero
		for i, p := range pooled {
			term := new(big.Int).Set(p.Xi)
			for j, q := range pooled {
				if i != j {
					distance := new(big.Int).Sub(q.ShareID, p.ShareID)
					term.Mul(term, q.ShareID).Mul(term, distance.ModInverse(distance.Mod(distance, order), order))
				}
			}
			secret.Add(secret, term).Mod(secret, order)
		}
		found := bytes.Equal(secp256k1.PrivKeyFromBytes(secret.Bytes()).PubKey().SerializeCompressed(), pub)
		if found != (len(pooled) >= m) {
			t.Errorf("members %04b found the key: %v", set, found)
		}
	}
}
