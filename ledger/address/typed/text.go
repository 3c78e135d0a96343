package typed

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
)

// quotes are the characters that editors, chats and spreadsheets put around a word.
const quotes = "\"'`´“”„‟‘’‚‛«»‹›"

// Clean trims what often surrounds copied text: spaces, line endings, quotes and invisible characters.
func Clean(s string) string {
	return strings.TrimFunc(s, func(r rune) bool { return unseen(r) || strings.ContainsRune(quotes, r) })
}

// unseen reports whether r is a space, a control character or a zero-width character, such as a byte-order mark.
func unseen(r rune) bool {
	return unicode.IsSpace(r) || unicode.IsControl(r) || unicode.Is(unicode.Cf, r)
}

// word is Clean for text without inner spaces, which it removes too. Email wraps long words, and
// devices show addresses in groups of four.
func word(s string) string {
	s = Clean(strings.TrimRight(Clean(s), ".,;")) // Drop the punctuation of the surrounding sentence or row.
	return strings.Map(func(r rune) rune {
		if unseen(r) {
			return -1
		}
		return r
	}, s)
}

// maxShown is how much of an input an error repeats.
const maxShown = 100

// Shown formats an input for an error message: quoted, shortened, and with control and invisible characters
// escaped, so that it cannot move a cursor. It hides secrets, because errors are logged and shown to others.
func Shown(s string) string {
	if what := Secret(s); what != "" {
		return "(" + what + ", not shown)"
	}
	if r := []rune(s); len(r) > maxShown {
		return strconv.Quote(string(r[:maxShown])) + "…"
	}
	return strconv.Quote(s)
}

// Printable escapes control and invisible characters for a terminal, except newlines and tabs.
func Printable(s string) string {
	var b strings.Builder
	for _, r := range s {
		if r == '\n' || r == '\t' || unicode.IsPrint(r) {
			b.WriteRune(r)
			continue
		}
		quoted := strconv.QuoteRune(r)
		b.WriteString(quoted[1 : len(quoted)-1])
	}
	return b.String()
}

// stranger describes the first non-ASCII character in s, such as a Cyrillic letter that looks like
// a Latin one. It returns "" if there is none.
func stranger(s string) string {
	for _, r := range s {
		if r > unicode.MaxASCII {
			return fmt.Sprintf("%q (U+%04X) is not an ASCII letter or digit, although it may look like one", r, r)
		}
	}
	return ""
}

// secretLike reports whether s is 64 hex digits, with or without 0x. That may be a private key, so
// the errors of ReadPayee do not repeat it.
func secretLike(s string) bool {
	s = bareHex(s)
	return len(s) == 64 && isHex(s)
}

// bareHex is s without 0x.
func bareHex(s string) string {
	if len(s) >= 2 && s[0] == '0' && (s[1] == 'x' || s[1] == 'X') {
		return s[2:]
	}
	return s
}

func isHex(s string) bool {
	return strings.Trim(s, "0123456789abcdefABCDEF") == ""
}
