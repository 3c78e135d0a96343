package address

import (
	"strings"
	"testing"

	"github.com/btcsuite/btcd/btcutil/base58"
	"pgregory.net/rapid"
)

// A value has only one accepted base58 encoding.
func TestBase58HasOneSpelling(t *testing.T) {
	const letters = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz"
	rapid.Check(t, func(r *rapid.T) {
		any := rapid.Rune()
		if rapid.Bool().Draw(r, "of the alphabet") {
			any = rapid.SampledFrom([]rune(letters))
		}
		s := strings.Repeat("1", rapid.IntRange(0, 3).Draw(r, "zeros")) + string(rapid.SliceOfN(any, 0, 46).Draw(r, "digits"))
		n := len(base58.Decode(s))
		if b, ok := parseBase58(s, n); ok && base58.Encode(b) != s {
			r.Fatalf("%q is %x, which is %q", s, b, base58.Encode(b))
		}
	})
}
