// Package bounded guards the decoders of other parties' bytes: it stops their panics, and those that would allocate far
// more memory than their input takes. Callers limit the size of the input.
package bounded

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"sync"
)

// ErrExpands means that decoding would take too much memory for the size of the input.
var ErrExpands = errors.New("the data would take too much memory for its size")

const (
	maxDepth = 10_000 // as in encoding/json

	mapBytes = 336 // a Go map with one entry
	anyBytes = 32  // a value that is decoded without a type
)

// JSON is json.Unmarshal after CheckJSON. It contains the panics of types that decode themselves.
func JSON(b []byte, v any) error {
	if err := CheckJSON(b, v); err != nil {
		return err
	}
	return Decode(json.Unmarshal, b, v)
}

// CheckJSON returns ErrExpands if the slices, maps and structs that b describes in v exceed the budget for
// its size. Without it, every two bytes of a list can become a struct of any size. It does not check the syntax.
//
// Fields that the decoder skips must cost nothing. A chain's users can fill those of a new transaction type with
// short elements, and all members would then reject a genuine block.
func CheckJSON(b []byte, v any) error {
	size := int64(len(b))
	s := jsonScanner{rest: b, budget: min(16*size+1<<20, 2*size+64<<20)}
	if s.value(layoutOf(reflect.TypeOf(v)), 0); s.budget < 0 {
		return ErrExpands
	}
	return nil
}

type jsonScanner struct {
	rest   []byte
	budget int64 // bytes
}

// more skips separators, and reports whether a value follows. It consumes the end of an array or object.
func (s *jsonScanner) more() bool {
	for ; len(s.rest) > 0 && s.budget >= 0; s.rest = s.rest[1:] {
		switch s.rest[0] {
		case ' ', '\t', '\r', '\n', ',', ':':
		case ']', '}':
			s.rest = s.rest[1:]
			return false
		default:
			return true
		}
	}
	return false
}

// scalar consumes and returns a string with its quotes, a number or a literal.
func (s *jsonScanner) scalar() []byte {
	b, end := s.rest, 1
	if b[0] == '"' {
		for ; end < len(b) && b[end] != '"'; end++ {
			if b[end] == '\\' {
				end++
			}
		}
		end = min(end+1, len(b))
	} else {
		for end < len(b) && b[end] != ',' && b[end] != ']' && b[end] != '}' {
			end++
		}
	}
	s.rest = b[end:]
	return b[:end]
}

func (s *jsonScanner) value(l *layout, depth int) {
	if depth > maxDepth {
		s.rest = nil // The decoder reports this as a syntax error before it allocates anything.
	}
	if !s.more() {
		return
	}
	first := s.rest[0]
	if first != 'n' { // Null leaves a pointer nil.
		s.budget -= l.pointed
	}
	if first != '[' && first != '{' {
		s.scalar()
		return
	}
	if first == '{' {
		s.budget -= l.object
	}
	for s.rest = s.rest[1:]; s.more(); s.budget -= l.each {
		inner := l.elem
		if first == '{' {
			inner = l.member(s.scalar())
		}
		s.value(cmp.Or(inner, ignored), depth+1)
	}
}

// layout says how many bytes encoding/json allocates for a Go type, apart from the contents of strings.
type layout struct {
	pointed int64 // for a value other than null
	object  int64 // for an object
	each    int64 // for each element or member
	elem    *layout
	fields  []field
}

type field struct {
	name   []byte
	layout *layout
}

var (
	ignored = new(layout)
	layouts sync.Map // from reflect.Type to *layout
)

// member returns the layout for a quoted key. Like encoding/json, it prefers an exact match to one in another case.
func (l *layout) member(quoted []byte) *layout {
	key, found := bytes.Trim(quoted, `"`), l.elem
	if len(l.fields) > 0 && bytes.IndexByte(key, '\\') >= 0 {
		var plain string
		_ = json.Unmarshal(quoted, &plain) // The decoder rejects an invalid key.
		key = []byte(plain)
	}
	for _, f := range l.fields {
		if bytes.Equal(f.name, key) {
			return f.layout
		}
		if found == nil && bytes.EqualFold(f.name, key) {
			found = f.layout
		}
	}
	return found
}

func layoutOf(t reflect.Type) *layout {
	l, ok := layouts.Load(t)
	if !ok {
		l, _ = layouts.LoadOrStore(t, builder{nil: ignored}.layout(t))
	}
	return l.(*layout)
}

// builder remembers the types that it has begun, since a type may contain itself.
type builder map[reflect.Type]*layout

func (b builder) layout(t reflect.Type) *layout {
	if l := b[t]; l != nil {
		return l
	}
	l := new(layout)
	for b[t] = l; t.Kind() == reflect.Pointer; t = t.Elem() {
		l.pointed += int64(t.Elem().Size())
	}
	switch k := t.Kind(); {
	case reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]()):
		// Such a type must limit itself. Those of go-ethereum stop at the first incomplete element.
	case k == reflect.Interface:
		l.object, l.each, l.elem = mapBytes, anyBytes, b.layout(t)
	case k == reflect.Map:
		l.object, l.each, l.elem = mapBytes, int64(t.Key().Size()+t.Elem().Size()), b.layout(t.Elem())
	case k == reflect.Slice:
		l.each, l.elem = int64(t.Elem().Size()), b.layout(t.Elem())
	case k == reflect.Array:
		l.elem = b.layout(t.Elem())
	case k == reflect.Struct:
		for _, f := range reflect.VisibleFields(t) {
			if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); f.IsExported() && (name != "" || !f.Anonymous) {
				l.fields = append(l.fields, field{[]byte(cmp.Or(name, f.Name)), b.layout(f.Type)})
			}
		}
	}
	return l
}
