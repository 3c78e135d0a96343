// Package cborshape inspects CBOR without decoding it, so that a decoder allocates memory only for
// values that the input really contains. Its results depend on nothing but its arguments.
package cborshape

import (
	"bytes"
	"cmp"
	"encoding"
	"math/big"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/fxamacker/cbor/v2"
)

type kind uint8

const (
	opaque kind = iota // any one item
	integer
	boolean
	text
	blob
	pointer
	list
	dictionary
	record // a struct as a map
	tuple  // a struct as an array
)

// shape is what all deterministic encodings of a Go type have in common.
type shape struct {
	kind      kind
	least     uint64 // the length of a Go array
	key, elem *shape
	fields    []field // in the order of their encoding
}

type field struct {
	key      []byte // encoded
	optional bool
	shape    *shape
}

var shapes sync.Map // from reflect.Type to *shape

func shapeOf(t reflect.Type) *shape {
	s, ok := shapes.Load(t)
	if !ok {
		s, _ = shapes.LoadOrStore(t, builder{}.shape(t))
	}
	return s.(*shape)
}

// builder remembers the types that it has begun, since a type may contain itself.
type builder map[reflect.Type]*shape

func (b builder) shape(t reflect.Type) *shape {
	if s := b[t]; s != nil {
		return s
	}
	s := new(shape)
	b[t] = s
	switch reflect.Zero(reflect.PointerTo(t)).Interface().(type) {
	case cbor.Marshaler, encoding.BinaryMarshaler, *big.Int:
		return s
	}
	switch k := t.Kind(); {
	case k >= reflect.Int && k <= reflect.Uint64:
		s.kind = integer
	case k == reflect.Bool:
		s.kind = boolean
	case k == reflect.String:
		s.kind = text
	case k == reflect.Pointer:
		s.kind, s.elem = pointer, b.shape(t.Elem())
	case k == reflect.Map:
		s.kind, s.key, s.elem = dictionary, b.shape(t.Key()), b.shape(t.Elem())
	case k == reflect.Slice || k == reflect.Array:
		s.kind, s.elem = list, b.shape(t.Elem())
		if t.Elem().Kind() == reflect.Uint8 {
			s.kind = blob
		}
		if k == reflect.Array {
			s.least = uint64(t.Len())
		}
	case k == reflect.Struct:
		*s = b.structure(t)
	}
	return s
}

func (b builder) structure(t reflect.Type) shape {
	fields, plain := b.fields(t)
	sorted := slices.SortedFunc(slices.Values(fields), func(x, y field) int { return bytes.Compare(x.key, y.key) })
	sorted = slices.CompactFunc(sorted, func(x, y field) bool { return bytes.Equal(x.key, y.key) })
	if !plain || len(sorted) < len(fields) { // The encoder's rules for hidden fields are not repeated here.
		return shape{}
	}
	if f, ok := t.FieldByName("_"); ok && strings.Contains(f.Tag.Get("cbor"), ",toarray") {
		return shape{kind: tuple, fields: fields}
	}
	return shape{kind: record, fields: sorted}
}

// fields lists the encoded fields of a struct, including those of embedded structs. A struct that embeds
// anything else is not plain.
func (b builder) fields(t reflect.Type) (all []field, plain bool) {
	for f := range t.Fields() {
		tag := cmp.Or(f.Tag.Get("cbor"), f.Tag.Get("json"))
		parts := strings.Split(tag, ",")
		name, options := parts[0], parts[1:]
		switch {
		case tag == "-" || !f.IsExported() && !f.Anonymous:
		case f.Anonymous && f.Type.Kind() != reflect.Struct:
			return nil, false
		case f.Anonymous && name == "":
			embedded, plain := b.fields(f.Type)
			if !plain {
				return nil, false
			}
			all = append(all, embedded...)
		default:
			var key any = cmp.Or(name, f.Name)
			if n, err := strconv.Atoi(name); err == nil && slices.Contains(options, "keyasint") {
				key = n
			}
			encoded, _ := cbor.Marshal(key) // Every string and integer has an encoding.
			optional := slices.Contains(options, "omitempty") || slices.Contains(options, "omitzero")
			all = append(all, field{encoded, optional, b.shape(f.Type)})
		}
	}
	return all, true
}
