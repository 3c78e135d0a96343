package wire

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"unicode/utf8"
)

const (
	maxTypes = 512 // in a type table; the largest ledger's responses have about fifty
	maxDepth = 24  // a block is nested five levels deep

	// maxValues bounds the memory of a result, at about 64 bytes for each. A block has a few hundred at most.
	maxValues = 1 << 20
	// recordValues is what a record's map counts for, beside its fields.
	recordValues = 4
)

var errCandid = errors.New("not Candid")

// Decode decodes Candid arguments or results.
func Decode(b []byte) (values []any, err error) {
	d := &decoder{b: b, left: min(4*len(b)+1024, maxValues)}
	defer func() {
		if d.bad {
			values, err = nil, errCandid
		}
	}()
	if !bytes.HasPrefix(b, magic) {
		return nil, errCandid
	}
	d.b = b[len(magic):]
	d.table()
	refs := make([]int, d.count(maxTypes))
	for i := range refs {
		refs[i] = d.ref()
	}
	for _, ref := range refs {
		values = append(values, d.value(ref, 0))
	}
	if len(d.b) > 0 {
		d.bad = true
	}
	return values, nil
}

// decoder reads Candid. After an error it sets bad and returns zero values, and Decode reports the error at the end.
type decoder struct {
	b     []byte
	types []entry
	left  int // values that may still be read, a limit needed because some take no bytes
	bad   bool
}

type entry struct {
	op     int
	refs   []int
	labels []uint32
}

func (d *decoder) fail() { d.bad, d.b = true, nil }

// spend takes n values from the budget before they are allocated. It returns n, or 0 after an error.
func (d *decoder) spend(n int) int {
	if d.left -= n; d.left < 0 || d.bad {
		d.fail()
		return 0
	}
	return n
}

func (d *decoder) leb(signed bool) int64 {
	n, rest, ok := leb(d.b, signed)
	if !ok || !n.IsInt64() {
		d.fail()
		return 0
	}
	d.b = rest
	return n.Int64()
}

// count reads a length, which must not exceed most.
func (d *decoder) count(most int) int {
	n := d.leb(false)
	if n > int64(most) {
		d.fail()
		return 0
	}
	return int(n)
}

func (d *decoder) take(n int) []byte {
	if n > len(d.b) {
		d.fail()
		return make([]byte, min(n, 8))
	}
	out := d.b[:n:n]
	d.b = d.b[n:]
	return out
}

func (d *decoder) sized() []byte { return d.take(d.count(len(d.b))) }

func (d *decoder) text() string {
	s := d.sized()
	if !utf8.Valid(s) {
		d.fail()
	}
	return string(s)
}

func (d *decoder) ref() int {
	n := d.leb(true)
	if n >= int64(len(d.types)) || n < opPrincipal || n <= opOpt && n > opPrincipal {
		d.fail()
		return opNull
	}
	return int(n)
}

func (d *decoder) table() {
	d.types = make([]entry, d.count(maxTypes))
	for i := range d.types {
		e := entry{op: int(d.leb(true))}
		switch e.op {
		case opOpt, opVec:
			e.refs = []int{d.ref()}
		case opRecord, opVariant:
			for range d.spend(d.count(len(d.b))) {
				label := d.leb(false)
				if label > 1<<32-1 || len(e.labels) > 0 && uint32(label) <= e.labels[len(e.labels)-1] {
					d.fail()
				}
				e.labels, e.refs = append(e.labels, uint32(label)), append(e.refs, d.ref())
			}
		case opFunc:
			for range 2 {
				for range d.spend(d.count(len(d.b))) {
					d.ref()
				}
			}
			d.sized()
		case opService:
			for range d.spend(d.count(len(d.b))) {
				d.text()
				d.ref()
			}
		default:
			d.fail()
		}
		d.types[i] = e
	}
}

func (d *decoder) value(ref, depth int) any {
	if depth > maxDepth {
		d.fail()
	}
	if d.bad {
		return nil
	}
	if ref < 0 {
		return d.primitive(ref)
	}
	e := d.types[ref]
	switch e.op {
	case opOpt:
		switch d.take(1)[0] {
		case 0:
			return Opt{}
		case 1:
			d.spend(1)
			return Opt{d.value(e.refs[0], depth+1)}
		}
	case opVec:
		if e.refs[0] == opNat8 {
			return d.sized()
		}
		out := make([]any, d.spend(d.count(d.left)))
		for i := range out {
			out[i] = d.value(e.refs[0], depth+1)
		}
		return out
	case opRecord:
		if d.spend(recordValues+len(e.labels)) == 0 {
			return nil
		}
		out := make(Record, len(e.labels))
		for i, label := range e.labels {
			out[label] = d.value(e.refs[i], depth+1)
		}
		return out
	case opVariant:
		if i := d.count(len(e.labels)); i < len(e.labels) {
			d.spend(1)
			return Variant{e.labels[i], d.value(e.refs[i], depth+1)}
		}
	case opFunc:
		if d.take(1)[0] == 1 {
			canister, _ := d.primitive(opPrincipal).(Principal)
			return Func{canister, d.text()}
		}
	case opService:
		return d.primitive(opPrincipal)
	}
	d.fail()
	return nil
}

func (d *decoder) primitive(op int) any {
	switch op {
	case opNull, opReserved:
		return nil
	case opBool:
		if x := d.take(1)[0]; x <= 1 {
			return x == 1
		}
	case opNat, opInt:
		n, rest, ok := leb(d.b, op == opInt)
		if !ok {
			break
		}
		if d.b = rest; op == opInt {
			return Int{n}
		}
		return n
	case opNat8:
		return d.take(1)[0]
	case opNat16:
		return binary.LittleEndian.Uint16(d.take(2))
	case opNat32:
		return binary.LittleEndian.Uint32(d.take(4))
	case opNat64:
		return binary.LittleEndian.Uint64(d.take(8))
	case opText:
		return d.text()
	case opPrincipal:
		if d.take(1)[0] == 1 {
			return Principal(d.sized())
		}
	default:
		if op >= opFloat64 && op <= opInt8 { // Fixed-size signed integers and floats are skipped.
			d.take([...]int{1, 2, 4, 8, 4, 8}[opInt8-op])
			return nil
		}
	}
	d.fail()
	return nil
}

// DecodeOne reads a single result.
func DecodeOne(b []byte) (any, error) {
	values, err := Decode(b)
	if err == nil && len(values) != 1 {
		err = fmt.Errorf("%d results, want 1", len(values))
	}
	if err != nil {
		return nil, err
	}
	return values[0], nil
}
