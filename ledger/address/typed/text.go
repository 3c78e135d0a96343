package typed

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
)

// quotes are what editors, chats and spreadsheets put around a word.
const quotes = "\"'`´“”„‟‘’‚‛«»‹›"

// Clean takes off what comes with a word that is copied: blanks, line ends,
// quotes and characters that nobody sees.
func Clean(s string) string {
	return strings.TrimFunc(s, func(r rune) bool { return unseen(r) || strings.ContainsRune(quotes, r) })
}

// unseen: blanks, controls, and marks without width, a byte-order mark among them.
func unseen(r rune) bool {
	return unicode.IsSpace(r) || unicode.IsControl(r) || unicode.Is(unicode.Cf, r)
}

// word is Clean for what has no blanks inside either: mails break long words, and
// devices show addresses in groups of four.
func word(s string) string {
	s = Clean(strings.TrimRight(Clean(s), ".,;")) // of the sentence or row that it stood in
	return strings.Map(func(r rune) rune {
		if unseen(r) {
			return -1
		}
		return r
	}, s)
}

// maxShown is how much of an input an error repeats.
const maxShown = 100

// Shown is an input as an error may repeat it: in quotes, short, and with its
// control and invisible characters written out, so that it cannot move a cursor. A secret
// is not repeated: errors are logged, and shown to others.
func Shown(s string) string {
	if what := Secret(s); what != "" {
		return "(" + what + ", not shown)"
	}
	if r := []rune(s); len(r) > maxShown {
		return strconv.Quote(string(r[:maxShown])) + "…"
	}
	return strconv.Quote(s)
}

// Printable is text for a terminal: control and invisible characters other than
// line ends and tabs are written out.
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

// stranger names the first character that no address, id or number has, such as
// a Cyrillic letter that looks like a Latin one; empty: there is none.
func stranger(s string) string {
	for _, r := range s {
		if r > unicode.MaxASCII {
			return fmt.Sprintf("%q (U+%04X) is not an ASCII letter or digit, although it may look like one", r, r)
		}
	}
	return ""
}

// secretLike: 64 hex digits, with or without 0x. It may be a private key, so no
// error repeats it.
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
