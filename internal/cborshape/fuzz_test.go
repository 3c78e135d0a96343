package cborshape

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/fxamacker/cbor/v2"

	"github.com/coffer-network/coffer/internal/fuzztest"
)

// The scanner agrees with the library: every canonical encoding fits, and what fits has a complete first item.
func FuzzShape(f *testing.F) {
	options := cbor.CoreDetEncOptions()
	options.NilContainers = cbor.NilContainerAsEmpty
	mode, err := options.EncMode()
	if err != nil {
		f.Fatal(err)
	}
	valid, err := mode.Marshal([]sample{{}, {Late: []Embedded{{true}}, Early: new(int8), Hash: [3]byte{1}, Tagged: [2]string{"a"}, Plain: map[uint8][]byte{200: {1}}}})
	if err != nil {
		f.Fatal(err)
	}
	fuzztest.Add(f, 1000, valid)
	f.Fuzz(func(t *testing.T, b []byte) {
		if items, longest := Count(b); items+longest > uint64(len(b)) {
			t.Errorf("%d items and a string of %d bytes in %d bytes", items, longest, len(b))
		}
		var v []sample
		if fits := Fits(b, &v); !fits && cbor.Unmarshal(b, &v) == nil {
			if again, err := mode.Marshal(v); err == nil && bytes.Equal(again, b) {
				t.Error("a canonical encoding does not fit")
			}
		} else if _, err := cbor.UnmarshalFirst(b, new(cbor.RawMessage)); fits && errors.Is(err, io.ErrUnexpectedEOF) {
			t.Error("an incomplete value fits")
		}
	})
}
