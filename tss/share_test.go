package tss

import (
	"crypto/sha256"
	"encoding/json"
	"math/big"
	"testing"
)

func TestSecretScalarsDecodeLikeBigIntegers(t *testing.T) {
	limit := new(big.Int).Lsh(big.NewInt(1), 256)
	numbers := []*big.Int{big.NewInt(0), new(big.Int).Sub(limit, big.NewInt(1))}
	for i := range byte(96) {
		sum := sha256.Sum256([]byte{i})
		numbers = append(numbers, new(big.Int).SetBytes(sum[i%32:]))
	}
	for _, n := range numbers {
		got := secretScalar{0: 1}
		if err := json.Unmarshal([]byte(n.String()), &got); err != nil || new(big.Int).SetBytes(got[:]).Cmp(n) != 0 {
			t.Errorf("the test number %s was decoded as %x: %v", n, got, err)
		}
	}
	for _, text := range []string{limit.String(), limit.String() + "00", "-1", "1.5", "1e3", `"1"`, "[1]", "true"} {
		var got secretScalar
		if err := json.Unmarshal([]byte(text), &got); err == nil || got != (secretScalar{}) {
			t.Errorf("%s was decoded as %x: %v", text, got, err)
		}
	}
}
