package bitcoin

import (
	"testing"

	"github.com/coffer-network/coffer/internal/alloctest"
)

func FuzzBlock(f *testing.F) {
	f.Add([]byte("\xfe\x00\x00\x06\x00"))                     // a false number of transactions
	f.Add([]byte("\x01\x02\x00\x00\x00\xfe\x00\x00\x0c\x00")) // a false number of inputs
	f.Fuzz(func(t *testing.T, body []byte) {
		alloctest.Within(t, 32*len(body), func() { _, _ = checkBlock(append(make([]byte, 80), body...), "", network{mweb: true}) })
	})
}
