package cborshape

import (
	"bytes"
	"reflect"
)

// The major types of RFC 8949, section 3.1.
const (
	majorUnsigned = iota
	majorNegative
	majorBytes
	majorText
	majorArray
	majorMap
	majorTag
	majorSimple
)

const (
	null = 0xf6
	// maxDepth ends the recursion on a type that contains itself. The ledger's decoder allows 16 levels.
	maxDepth = 128
)

// Fits reports whether b may begin with the core deterministic encoding of a value of v's type, with nil
// slices and maps written as empty ones. It is true for every such encoding. It is false if a field is missing
// or has the wrong type, which is how a single byte could otherwise stand for a large struct.
//
// Fits does not look into interfaces, or into types that encode themselves.
func Fits(b []byte, v any) bool {
	s := scanner{b}
	return v == nil || s.fits(shapeOf(reflect.TypeOf(v)), 0)
}

// Count returns the number of data items in b, at any depth, and the length of its longest string.
func Count(b []byte) (items, longest uint64) {
	for s := (scanner{b}); len(s.rest) > 0; items++ {
		if major, n, ok := s.next(); ok && (major == majorBytes || major == majorText) {
			longest = max(longest, n)
		}
	}
	return items, longest
}

type scanner struct{ rest []byte }

// next reads the head of an item, and the contents of a string. It fails for a length that is indefinite
// or exceeds the input. It always consumes a byte if there is one.
func (s *scanner) next() (major byte, n uint64, ok bool) {
	if len(s.rest) == 0 {
		return 0, 0, false
	}
	major, n, s.rest = s.rest[0]>>5, uint64(s.rest[0]&31), s.rest[1:]
	if n >= 24 {
		size := 1 << (n - 24)
		if size > min(8, len(s.rest)) {
			return 0, 0, false
		}
		n = 0
		for _, digit := range s.rest[:size] {
			n = n<<8 | uint64(digit)
		}
		s.rest = s.rest[size:]
	}
	if major >= majorBytes && major <= majorMap && n > uint64(len(s.rest)) {
		return 0, 0, false
	}
	if major == majorBytes || major == majorText {
		s.rest = s.rest[n:]
	}
	return major, n, true
}

func (s *scanner) take(prefix []byte) (found bool) {
	s.rest, found = bytes.CutPrefix(s.rest, prefix)
	return found
}

func (s *scanner) skip() bool {
	for open := uint64(1); open > 0; open-- {
		switch major, n, ok := s.next(); {
		case !ok:
			return false
		case major == majorArray:
			open += n
		case major == majorMap:
			open += 2 * n
		case major == majorTag:
			open++
		}
	}
	return true
}

func (s *scanner) fits(want *shape, depth int) bool {
	switch depth++; {
	case depth > maxDepth:
		return false
	case want.kind == opaque:
		return s.skip()
	case want.kind == pointer:
		return s.take([]byte{null}) || s.fits(want.elem, depth)
	}
	major, n, ok := s.next()
	if !ok || n < want.least {
		return false
	}
	switch want.kind {
	case integer:
		return major == majorUnsigned || major == majorNegative
	case boolean:
		return major == majorSimple
	case text:
		return major == majorText
	case blob:
		return major == majorBytes
	case list:
		for ok = major == majorArray; ok && n > 0; n-- {
			ok = s.fits(want.elem, depth)
		}
		return ok
	case dictionary:
		for ok = major == majorMap; ok && n > 0; n-- {
			ok = s.fits(want.key, depth) && s.fits(want.elem, depth)
		}
		return ok
	case tuple:
		return major == majorArray && s.fields(want, n, depth)
	default:
		return major == majorMap && s.fields(want, n, depth)
	}
}

// fields reads the n fields of a struct.
func (s *scanner) fields(want *shape, n uint64, depth int) bool {
	for _, f := range want.fields {
		if n > 0 && (want.kind == tuple || s.take(f.key)) {
			if n--; !s.fits(f.shape, depth) {
				return false
			}
		} else if !f.optional || want.kind == tuple {
			return false
		}
	}
	return n == 0
}
