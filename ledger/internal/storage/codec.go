package storage

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/fxamacker/cbor/v2"

	"github.com/coffer-network/coffer/internal/cborshape"
)

// One encoding for log, snapshot, peer streams and signed bytes: deterministic
// CBOR (RFC 8949 section 4.2.1) with integer keys. Two encodings of one value
// would be two hashes of one fact, so decoding refuses whatever encoding would
// not have produced.
var (
	EncMode = Must(cbor.EncOptions{
		Sort:          cbor.SortCoreDeterministic,
		ShortestFloat: cbor.ShortestFloat16,
		NaNConvert:    cbor.NaNConvertReject,
		InfConvert:    cbor.InfConvertReject,
		IndefLength:   cbor.IndefLengthForbidden,
		NilContainers: cbor.NilContainerAsEmpty,
		TagsMd:        cbor.TagsForbidden,
	}.EncMode())
	DecMode = NewDecoder(1 << 24) // a snapshot section of the stated 10⁷ accounts
)

// Decoder checks the shape of its input before it allocates memory for it. The check rejects only
// bytes that are not canonical, so it changes neither which log entries nor which snapshots are valid.
type Decoder struct{ mode cbor.DecMode }

// Unmarshal decodes b into v. The caller must still verify that b is canonical.
func (d Decoder) Unmarshal(b []byte, v any) error {
	if !cborshape.Fits(b, v) {
		return errShape
	}
	return d.mode.Unmarshal(b, v)
}

// UnmarshalFirst is Unmarshal for the first item of b, and returns what follows it.
func (d Decoder) UnmarshalFirst(b []byte, v any) (rest []byte, err error) {
	if !cborshape.Fits(b, v) {
		return nil, errShape
	}
	return d.mode.UnmarshalFirst(b, v)
}

var errShape = fmt.Errorf("%w: a field is missing, unknown, incomplete or of the wrong type", ErrNotCanonical)

// NewDecoder refuses arrays of more elements before it takes room for them.
func NewDecoder(elements int) Decoder {
	return Decoder{Must(cbor.DecOptions{
		DupMapKey:         cbor.DupMapKeyEnforcedAPF,
		IndefLength:       cbor.IndefLengthForbidden,
		TagsMd:            cbor.TagsForbidden,
		ExtraReturnErrors: cbor.ExtraDecErrorUnknownField,
		UTF8:              cbor.UTF8RejectInvalid,
		MaxNestedLevels:   16,
		MaxArrayElements:  elements,
		MaxMapPairs:       1 << 10,
	}.DecMode())}
}

func Must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// ErrNotCanonical says that bytes are not what encoding gives.
var ErrNotCanonical = errors.New("not the canonical encoding")

// Marshal returns the one encoding of v.
// It panics for a type that has none, which is a mistake of ours.
func Marshal(v any) []byte {
	b, err := EncMode.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("ledger: encode %T: %v", v, err))
	}
	return b
}

// Unmarshal decodes b into v and refuses bytes that Marshal(v) would not give:
// unknown fields, doubled keys, other lengths, trailing bytes.
func Unmarshal(b []byte, v any) error { return UnmarshalWith(DecMode, b, v) }

func UnmarshalWith(mode Decoder, b []byte, v any) error {
	if err := mode.Unmarshal(b, v); err != nil {
		return err
	}
	if !bytes.Equal(b, Marshal(v)) {
		return ErrNotCanonical
	}
	return nil
}
