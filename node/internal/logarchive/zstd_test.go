package logarchive

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/internal/bounded"
)

// oversizedWeights describes an FSE table with 2^15 states (RFC 8878, section 4.1.1), although Huffman weights may have
// only 2^6. The first symbol is unused, and the others have the given counts, where -1 means a single state.
func oversizedWeights(counts ...int) (out []byte) {
	bits := 0
	put := func(value, n int) {
		for i := range n {
			if bits%8 == 0 {
				out = append(out, 0)
			}
			out[bits/8] |= byte(value >> i & 1 << (bits % 8))
			bits++
		}
	}
	put(15-5, 4)
	left, width := 1<<15+1, 16
	for _, count := range append([]int{0}, counts...) {
		value, short := count+1, 1<<width-1-left
		switch {
		case value < short:
			put(value, width-1)
		case value >= 1<<(width-1):
			put(value+short, width)
		default:
			put(value, width)
		}
		if count == 0 {
			put(0, 2)
		}
		for left -= max(count, -count); left < 1<<(width-1); {
			width--
		}
	}
	return out
}

// pageWithWeights is a page whose only block has such a table, followed by the encoded weights.
func pageWithWeights(stream []byte, counts ...int) []byte {
	weights := append(oversizedWeights(counts...), stream...)
	literals := slices.Concat([]byte{byte(len(weights))}, weights, []byte{1, 1})
	three := func(n int) []byte { return []byte{byte(n), byte(n >> 8), byte(n >> 16)} }
	block := slices.Concat(three(2|100<<4|len(literals)<<14), literals, []byte{0})
	return slices.Concat([]byte(magic), []byte{0x28, 0xb5, 0x2f, 0xfd, 0, 0x38}, three(1|2<<1|len(block)<<3), block)
}

// A guardian decodes pages from the members before it checks any signature, so no page may cause a panic (GO-2026-6865).
func TestAMalformedPageIsAnError(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		// This table is accepted, with two weights of 1, and the decoder keeps its states for the next page.
		n := 11_500 + r.IntN(2000)
		page := pageWithWeights([]byte{0xff, 0xff, 0xff, 0x7f}, -1, n, 1<<15-1-n)
		if r.IntN(2) == 0 { // This count overflows 16 bits.
			stream := make([]byte, 40)
			for i := range stream {
				stream[i] = byte(1 + r.IntN(255))
			}
			page = pageWithWeights(stream, 1<<15)
		}
		if _, err := Decode(page); err == nil || errors.Is(err, bounded.ErrPanic) {
			t.Fatalf("got %v, want a malformed page", err)
		}
	}
}
