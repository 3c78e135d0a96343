package logarchive

import (
	"testing"

	"github.com/coffer-network/coffer/internal/alloctest"
)

// The input is a page before its compression, which has a fixed limit.
func FuzzPage(f *testing.F) {
	f.Add(append(make([]byte, 1+hashBytes), 0xff, 0x7f))
	f.Add(append(make([]byte, 2+hashBytes), 0xff, 0xff, 0x07))
	f.Fuzz(func(t *testing.T, fields []byte) {
		encoded := must(compress(fields))
		alloctest.Within(t, 64*len(fields), func() { _, _ = Decode(encoded) })
	})
}
