// Package fuzztest makes a plain "go test" run a short, reproducible series of each fuzz target.
package fuzztest

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/internal/bounded"
)

// Add adds the seeds to a target that takes one []byte, and n mutations of them that are the same in every run.
// With the flag -fuzz, it leaves the mutations to the fuzzer.
func Add(f *testing.F, n int, seeds ...[]byte) {
	for _, seed := range seeds {
		f.Add(seed)
	}
	if flag.Lookup("test.fuzz").Value.String() != "" {
		return
	}
	r := rand.New(rand.NewPCG(1, 2))
	for i := range n {
		b := seeds[i%len(seeds)]
		for range 1 + r.IntN(3) {
			b = mutate(r, b)
		}
		f.Add(b)
	}
}

// Accepted reports whether a decoder's error is nil. It fails the test if the error is a contained panic.
// The ledger cannot import package bounded, so only the text shows a panic that it has recovered.
func Accepted(t testing.TB, err error) bool {
	if t.Helper(); errors.Is(err, bounded.ErrPanic) || err != nil && strings.Contains(err.Error(), "runtime error: ") {
		t.Fatal(err)
	}
	return err == nil
}

var (
	// jsonValue matches where a value of a JSON object or array may begin.
	jsonValue = regexp.MustCompile(`[:,\[]\s*["\[{0-9tfn-]`)
	oddValues = []string{
		`null`, `[]`, `{}`, `[null]`, `[{}]`, `""`, `"0x"`, `"0x0"`, `"0xffffffffffffffff"`, `"0x10000000000000000"`, `"-1"`, `"0"`,
		`0`, `-1`, `1e400`, `18446744073709551615`, `true`,
	}
)

func mutate(r *rand.Rand, b []byte) []byte {
	if len(b) == 0 {
		return []byte{byte(r.Uint32())}
	}
	// Most changes of single bytes would only break the syntax of JSON.
	if json.Valid(b) && r.IntN(4) > 0 {
		if starts := jsonValue.FindAllIndex(b, -1); len(starts) > 0 {
			at := starts[r.IntN(len(starts))][1] - 1
			var old json.RawMessage
			if json.NewDecoder(bytes.NewReader(b[at:])).Decode(&old) == nil {
				return slices.Concat(b[:at], []byte(oddValues[r.IntN(len(oddValues))]), b[at+len(old):])
			}
		}
	}
	at := r.IntN(len(b))
	end := min(at+1+r.IntN(16), len(b))
	switch r.IntN(6) {
	case 0:
		return b[:at]
	case 1:
		return slices.Concat(b[:at], b[end:])
	case 2:
		return slices.Concat(b[:end], b[at:])
	case 3:
		return slices.Concat(b[:at], bytes.Repeat([]byte{[]byte{0, 0x7f, 0x80, 0xff}[r.IntN(4)]}, end-at), b[end:])
	case 4:
		return slices.Concat(b[:at], []byte{b[at] ^ 1<<r.IntN(8)}, b[at+1:])
	}
	return slices.Concat(b[:at], []byte{byte(r.Uint32())}, b[at+1:])
}
