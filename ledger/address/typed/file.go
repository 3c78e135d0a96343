package typed

import (
	"bytes"
	"fmt"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// File prepares a TOML or JSON file for its parser. It converts the file with UTF8, and replaces
// special spaces outside strings and comments, such as non-breaking ones, with plain spaces.
func File(b []byte) ([]byte, error) {
	b, err := UTF8(b)
	return plainBlanks(b), err
}

// UTF8 converts UTF-16 to UTF-8 and removes a byte-order mark. It rejects other encodings, and
// names the offending line.
func UTF8(b []byte) ([]byte, error) {
	from := unicode.BOMOverride(transform.Nop)
	if len(b) >= 2 && (b[0] == 0) != (b[1] == 0) { // This is UTF-16 without a mark, since these files begin with ASCII.
		order := unicode.LittleEndian
		if b[0] == 0 {
			order = unicode.BigEndian
		}
		from = unicode.UTF16(order, unicode.IgnoreBOM).NewDecoder()
	}
	out, _, err := transform.Bytes(from, b)
	if err != nil {
		return nil, fmt.Errorf("the file is not UTF-8 text: save it as UTF-8: %w", err)
	}
	if !utf8.Valid(out) {
		good := 0
		for r, n := utf8.DecodeRune(out); r != utf8.RuneError || n != 1; r, n = utf8.DecodeRune(out[good:]) {
			good += n
		}
		return nil, fmt.Errorf("line %d contains a character that is not UTF-8 (byte 0x%02x): save the file as UTF-8", 1+bytes.Count(out[:good], []byte("\n")), out[good])
	}
	return out, nil
}

// Marked reports whether a file begins with a byte-order mark or is UTF-16. A secret that is read
// as raw bytes must be neither.
func Marked(b []byte) bool {
	return bytes.HasPrefix(b, []byte("\xef\xbb\xbf")) || bytes.HasPrefix(b, []byte("\xff\xfe")) || bytes.HasPrefix(b, []byte("\xfe\xff")) ||
		len(b) >= 2 && (b[0] == 0) != (b[1] == 0)
}

// plainBlanks replaces the special spaces in TOML or JSON, except in strings and comments.
func plainBlanks(b []byte) []byte {
	if !bytes.ContainsFunc(b, strangeBlank) {
		return b
	}
	var out bytes.Buffer
	for len(b) > 0 {
		var n int
		switch c := b[0]; {
		case c == '#':
			if n = bytes.IndexByte(b, '\n'); n < 0 {
				n = len(b)
			}
		case c == '"' || c == '\'':
			n = quotedLength(b)
		default:
			r, size := utf8.DecodeRune(b)
			if strangeBlank(r) {
				out.WriteByte(' ')
				b = b[size:]
				continue
			}
			n = size
		}
		out.Write(b[:n])
		b = b[n:]
	}
	return out.Bytes()
}

func strangeBlank(r rune) bool { return r > 0x7f && unseen(r) }

// quotedLength returns the length of the string at the start of b. An unterminated string ends with
// its line, and the parser reports it.
func quotedLength(b []byte) int {
	end, n := b[:1], 1
	if triple := bytes.Repeat(end, 3); bytes.HasPrefix(b, triple) {
		end, n = triple, 3
	}
	for n < len(b) {
		switch {
		case b[n] == '\\' && end[0] == '"':
			n++
		case bytes.HasPrefix(b[n:], end):
			return n + len(end)
		case b[n] == '\n' && len(end) == 1:
			return n
		}
		n++
	}
	return len(b)
}

// Odd describes an unusual character in a line that a parser rejected, such as a typographic
// quotation mark. It returns "" if there is none.
func Odd(b []byte, line int) string {
	lines := strings.Split(string(b), "\n")
	if line < 1 || line > len(lines) {
		return ""
	}
	for _, r := range lines[line-1] {
		switch {
		case r > 0x7f && strings.ContainsRune(quotes, r):
			return fmt.Sprintf("%c (U+%04X) is a typographic quotation mark: replace it with \"", r, r)
		case strangeBlank(r):
			return fmt.Sprintf("U+%04X is a special space character: replace it with a plain space", r)
		}
	}
	return ""
}
