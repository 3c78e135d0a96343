package address_test

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"os"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
)

// The vectors were computed from the definition in docs/protocol/lending.md. The SDK's tests read them too.
func TestUnsignedLoanCommitsToEveryByte(t *testing.T) {
	var vectors []struct{ Text, Account string }
	b, err := os.ReadFile("testdata/unsigned.json")
	if err := errors.Join(err, json.Unmarshal(b, &vectors)); err != nil || len(vectors) == 0 {
		t.Fatalf("%d vectors: %v", len(vectors), err)
	}
	g := address.Grammar{Brand: "Coffer", Chains: []string{"bip122:000000000019d6689c085ae165831e93", "eip155:1"}}
	for _, v := range vectors {
		c, err := g.Parse(v.Text)
		if err != nil || !c.Unsigned || !c.AutoReturn || hex.EncodeToString(c.Account[:]) != v.Account {
			t.Fatalf("%+v: %v", c, err)
		}
		for i := range v.Text {
			changed := []byte(v.Text)
			changed[i] ^= 1
			if _, err := g.Parse(string(changed)); !errors.Is(err, address.ErrMalformed) {
				t.Errorf("a changed text is answered with %v:\n%s", err, changed)
			}
		}
	}
}
