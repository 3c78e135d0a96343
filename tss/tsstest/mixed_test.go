package tsstest

import "testing"

// No modulus occurs twice, not even in the sets that the tests already have.
func TestMixedPreParams(t *testing.T) {
	const n = 64
	sets, err := MixedPreParams(n)
	if err != nil {
		t.Fatal(err)
	}
	seen := map[string]bool{}
	for _, set := range append(sets, parsed()...) {
		for _, n := range []string{set.PaillierSK.N.String(), set.NTildei.String()} {
			if seen[n] {
				t.Fatalf("%s occurs twice", n)
			}
			seen[n] = true
		}
	}
	if len(seen) != 2*(n+len(parsed())) {
		t.Errorf("%d moduli", len(seen))
	}
}
