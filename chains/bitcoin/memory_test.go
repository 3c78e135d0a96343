package bitcoin

import (
	"strings"
	"testing"

	"github.com/coffer-network/coffer/internal/alloctest"
	"github.com/coffer-network/coffer/internal/fuzztest"
)

func FuzzBlock(f *testing.F) {
	f.Add([]byte("\xfe\x00\x00\x06\x00"))                     // a false number of transactions
	f.Add([]byte("\x01\x02\x00\x00\x00\xfe\x00\x00\x0c\x00")) // a false number of inputs
	fuzztest.Add(f, 1000, []byte("\x01\x02\x00\x00\x00\x00\x01\x01"+strings.Repeat("\x00", 41)+"\x01"+strings.Repeat("\x00", 9)+"\x01\x01\x51\x00\x00\x00\x00"))
	f.Fuzz(func(t *testing.T, body []byte) {
		alloctest.Within(t, 32*len(body), func() { _, _ = checkBlock(append(make([]byte, 80), body...), "", network{mweb: true}) })
	})
}
