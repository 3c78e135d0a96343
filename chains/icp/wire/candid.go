package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"slices"
)

// A Candid value is one of these, or nil (null), a bool, a string, a []byte (vec nat8), a []any
// (another vec), a uint8, uint16, uint32 or uint64 (nat8 to nat64), or a *big.Int (nat).
type (
	Principal []byte
	Int       struct{ *big.Int }
	Opt       []any          // empty, or one value
	Record    map[uint32]any // by label
	Variant   struct {
		Tag   uint32
		Value any
	}
	Func struct {
		Canister Principal
		Method   string
	}
)

// Label returns the Candid hash of a field name.
func Label(name string) (h uint32) {
	for _, c := range []byte(name) {
		h = h*223 + uint32(c)
	}
	return h
}

// Rec builds a record from named fields.
func Rec(fields map[string]any) Record {
	r := make(Record, len(fields))
	for name, v := range fields {
		r[Label(name)] = v
	}
	return r
}

// Case builds a variant from its name and value.
func Case(name string, v any) Variant { return Variant{Label(name), v} }

// Some returns an optional that holds v.
func Some(v any) Opt { return Opt{v} }

// Get follows a path of names through records, variants and optionals. It returns nil if the path does not exist.
func Get(v any, names ...string) any {
	for _, name := range names {
		if o, ok := v.(Opt); ok && len(o) == 1 {
			v = o[0]
		}
		switch x := v.(type) {
		case Record:
			v = x[Label(name)]
		case Variant:
			if x.Tag != Label(name) {
				return nil
			}
			v = x.Value
		default:
			return nil
		}
	}
	if o, ok := v.(Opt); ok {
		if len(o) == 0 {
			return nil
		}
		return o[0]
	}
	return v
}

// Opcodes of types.
const (
	opNull      = -1
	opBool      = -2
	opNat       = -3
	opInt       = -4
	opNat8      = -5
	opNat16     = -6
	opNat32     = -7
	opNat64     = -8
	opInt8      = -9
	opFloat64   = -14
	opText      = -15
	opReserved  = -16
	opEmpty     = -17
	opOpt       = -18
	opVec       = -19
	opRecord    = -20
	opVariant   = -21
	opFunc      = -22
	opService   = -23
	opPrincipal = -24
)

var magic = []byte("DIDL")

// kind is the type that Encode infers for a value. Declared types are unnecessary: a method accepts any
// subtype of its parameters, so the narrowest type that the values have in common is enough.
type kind struct {
	op     int
	elem   *kind            // of opt and vec
	fields map[uint32]*kind // of record and variant
}

func kindOf(v any) (*kind, error) {
	k := &kind{}
	switch x := v.(type) {
	case nil:
		k.op = opNull
	case bool:
		k.op = opBool
	case *big.Int:
		k.op = opNat
	case Int:
		k.op = opInt
	case uint8:
		k.op = opNat8
	case uint16:
		k.op = opNat16
	case uint32:
		k.op = opNat32
	case uint64:
		k.op = opNat64
	case string:
		k.op = opText
	case Principal:
		k.op = opPrincipal
	case Func:
		k.op = opFunc
	case []byte:
		k.op, k.elem = opVec, &kind{op: opNat8}
	case Opt:
		return list(opOpt, x)
	case []any:
		return list(opVec, x)
	case Record:
		k.op, k.fields = opRecord, map[uint32]*kind{}
		for label, f := range x {
			of, err := kindOf(f)
			if err != nil {
				return nil, err
			}
			k.fields[label] = of
		}
	case Variant:
		of, err := kindOf(x.Value)
		if err != nil {
			return nil, err
		}
		k.op, k.fields = opVariant, map[uint32]*kind{x.Tag: of}
	default:
		return nil, fmt.Errorf("no Candid value: %T", v)
	}
	return k, nil
}

func list(op int, values []any) (*kind, error) {
	k := &kind{op: op, elem: &kind{op: opEmpty}}
	for _, v := range values {
		of, err := kindOf(v)
		if err != nil {
			return nil, err
		}
		if k.elem, err = join(k.elem, of); err != nil {
			return nil, err
		}
	}
	return k, nil
}

// join returns the narrowest type that includes both a and b.
func join(a, b *kind) (_ *kind, err error) {
	switch {
	case a.op == opEmpty:
		return b, nil
	case b.op == opEmpty:
		return a, nil
	case a.op != b.op || a.op == opRecord && len(a.fields) != len(b.fields):
		return nil, errors.New("elements of different types")
	}
	k := &kind{op: a.op, fields: maps.Clone(a.fields)}
	if a.elem != nil {
		if k.elem, err = join(a.elem, b.elem); err != nil {
			return nil, err
		}
	}
	for label, of := range b.fields {
		if has, ok := k.fields[label]; ok {
			if of, err = join(has, of); err != nil {
				return nil, err
			}
		} else if a.op == opRecord {
			return nil, errors.New("records of different fields")
		}
		k.fields[label] = of
	}
	return k, nil
}

// Encode returns the Candid encoding of arguments or results. It panics if a value cannot be encoded, which
// is a programming error.
func Encode(values ...any) []byte {
	var t typeTable
	refs, body := AppendLEB(nil, uint64(len(values))), []byte(nil)
	for _, v := range values {
		k, err := kindOf(v)
		if err != nil {
			panic("candid: " + err.Error())
		}
		refs = appendSLEB(refs, big.NewInt(int64(t.ref(k))))
		body = appendValue(body, k, v)
	}
	out := AppendLEB(slices.Clone(magic), uint64(len(t.entries)))
	for _, e := range t.entries {
		out = append(out, e...)
	}
	return append(append(out, refs...), body...)
}

// typeTable lists each composite type once.
type typeTable struct{ entries []string }

func (t *typeTable) ref(k *kind) int {
	entry := appendSLEB(nil, big.NewInt(int64(k.op)))
	switch k.op {
	case opOpt, opVec:
		entry = appendSLEB(entry, big.NewInt(int64(t.ref(k.elem))))
	case opRecord, opVariant:
		entry = AppendLEB(entry, uint64(len(k.fields)))
		for _, label := range slices.Sorted(maps.Keys(k.fields)) {
			entry = AppendLEB(entry, uint64(label))
			entry = appendSLEB(entry, big.NewInt(int64(t.ref(k.fields[label]))))
		}
	case opFunc:
		entry = append(entry, 0, 0, 1, 1) // no arguments, no results, a query
	default:
		return k.op
	}
	i := slices.Index(t.entries, string(entry))
	if i < 0 {
		i, t.entries = len(t.entries), append(t.entries, string(entry))
	}
	return i
}

func appendValue(b []byte, k *kind, v any) []byte {
	sized := func(s []byte) []byte { return append(AppendLEB(b, uint64(len(s))), s...) }
	switch x := v.(type) {
	case bool:
		if x {
			return append(b, 1)
		}
		return append(b, 0)
	case *big.Int:
		return AppendNat(b, x)
	case Int:
		return appendSLEB(b, x.Int)
	case uint8:
		return append(b, x)
	case uint16:
		return binary.LittleEndian.AppendUint16(b, x)
	case uint32:
		return binary.LittleEndian.AppendUint32(b, x)
	case uint64:
		return binary.LittleEndian.AppendUint64(b, x)
	case string:
		return sized([]byte(x))
	case []byte:
		return sized(x)
	case Principal:
		b = append(b, 1)
		return sized(x)
	case Func:
		return appendValue(appendValue(append(b, 1), nil, x.Canister), nil, x.Method)
	case Opt:
		if len(x) == 0 {
			return append(b, 0)
		}
		return appendValue(append(b, 1), k.elem, x[0])
	case []any:
		b = AppendLEB(b, uint64(len(x)))
		for _, e := range x {
			b = appendValue(b, k.elem, e)
		}
	case Record:
		for _, label := range slices.Sorted(maps.Keys(x)) {
			b = appendValue(b, k.fields[label], x[label])
		}
	case Variant:
		labels := slices.Sorted(maps.Keys(k.fields))
		b = AppendLEB(b, uint64(slices.Index(labels, x.Tag)))
		return appendValue(b, k.fields[x.Tag], x.Value)
	}
	return b
}
