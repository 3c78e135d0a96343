package custody

import (
	"strings"
	"testing"
)

// Load relies on this when it does not parse the name of a binary key.
func TestABinaryKeyIsTheKeyOfItsName(t *testing.T) {
	for tag := range 256 {
		for size := 1; size < 40; size++ {
			for _, fill := range []string{"\x00", "a", "\xff"} {
				key := string([]byte{byte(tag)}) + strings.Repeat(fill, size)
				if name := WatchName(key); name != key[1:] && watchKey(name) != key {
					t.Errorf("key %x has the name %s, whose key is %x", key, name, watchKey(name))
				}
			}
		}
	}
}
