package cborshape

import (
	"encoding/hex"
	"testing"

	"github.com/fxamacker/cbor/v2"
	"pgregory.net/rapid"
)

type (
	Embedded struct {
		Flag bool `cbor:"30,keyasint"`
	}
	sample struct {
		Embedded
		Late    []Embedded `cbor:"300,keyasint,omitempty"`
		Early   *int8      `cbor:"-1,keyasint"`
		Hash    [3]byte    `cbor:"2,keyasint,omitzero"`
		Skipped string     `cbor:"-"`
		Tagged  [2]string  `json:"t"`
		Plain   map[uint8][]byte
	}
	pair struct {
		_    struct{} `cbor:",toarray"`
		Hash [2]byte
		Rows []Embedded
	}
)

func TestEveryEncodingFits(t *testing.T) {
	options := cbor.CoreDetEncOptions()
	options.NilContainers = cbor.NilContainerAsEmpty
	mode, err := options.EncMode()
	if err != nil {
		t.Fatal(err)
	}
	rapid.Check(t, func(t *rapid.T) {
		v := rapid.Make[[]sample]().Draw(t, "value")
		b, err := mode.Marshal(v)
		if err != nil || !Fits(b, &v) || Fits(b[:rapid.IntRange(0, len(b)-1).Draw(t, "cut")], &v) {
			t.Fatalf("%x does not fit, or a part of it does: %v", b, err)
		}
	})
}

func TestIncompleteValuesDoNotFit(t *testing.T) {
	for name, text := range map[string]string{
		"valid":             "8242000081a1181ef5",
		"a missing field":   "8242000081a0",
		"an unknown field":  "8242000081a2181ef5181ff5",
		"null for a struct": "8242000081f6",
		"a wrong type":      "8242000081a1181e00",
		"a short array":     "82410080",
		"a short tuple":     "8142000080",
		"a false length":    "824200009bffffffffffffffff",
		"an open length":    "824200009fff",
	} {
		if b, err := hex.DecodeString(text); err != nil || Fits(b, new(pair)) != (name == "valid") {
			t.Errorf("%s: wrong result (%v)", name, err)
		}
	}
}
