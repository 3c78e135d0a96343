// Package receipttext finds the terms of unsigned loans in a document that mail programs, editors or retyping have
// changed. It can be tolerant, because a loan's account ID commits to its exact terms, and the caller verifies that.
// The SDK has the same rules in sdk/src/unsigned/find.ts.
package receipttext

import (
	"encoding/base64"
	"html"
	"regexp"
	"strconv"
	"strings"
	"unicode"
)

// Labels are those of a receipt's lines after the action, in their order.
var Labels = []string{
	"Collateral", "Collateral pool", "Amount", "Pool", "To", "Max fee", "Refund to", "Auto-return", "Overpayment to",
	"Salt", "Account", "Cluster", "Expires",
}

// Terms has the value of each label, without spaces.
type Terms map[string]string

// maxEncodings allows for a link in the body of an email, both of which are in base64.
const maxEncodings = 2

var (
	// softBreak ends a line of quoted-printable text. An input field replaces the line break with a space.
	softBreak = regexp.MustCompile(`=\s`)
	// escape matches a byte in quoted-printable text or in a URL, which each redirect encodes again.
	escape = regexp.MustCompile(`(?:=|%(?:25)*)[0-9A-Fa-f]{2}`)
	// markup matches an HTML tag whose attributes are too short to hold a link to a receipt.
	markup = regexp.MustCompile(`(?i)</?[a-z][a-z0-9]*(\s[^<>]{0,300})?/?>`)
	// encoded matches enough base64 for a receipt.
	encoded = regexp.MustCompile(`[A-Za-z0-9+/]{400,}`)
	action  = regexp.MustCompile(`(?i)Action:Openloan`)
	// fields matches all lines after the action. Only the last value has no label after it.
	fields = regexp.MustCompile(`(?i)^` + squeeze(strings.Join(Labels, `:(.+?)`)) + `:([-\d:T]+Z)`)
)

// Find returns the terms that a document has as text or in links, in their order and with repetitions.
func Find(document string) []Terms { return find(document, maxEncodings) }

func find(document string, encodings int) (found []Terms) {
	text := Plain(document)
	for _, rest := range action.Split(text, -1)[1:] {
		if values := fields.FindStringSubmatch(rest); values != nil {
			terms := Terms{}
			for i, label := range Labels {
				terms[label] = values[i+1]
			}
			found = append(found, terms)
		}
	}
	if encodings == 0 {
		return found
	}
	for _, run := range encoded.FindAllString(text, -1) {
		for start := range 4 { // The words before a link have joined it, so its alignment is unknown.
			whole := (run[start:] + "AAA")[:(len(run)-start+3)/4*4]
			decoded, _ := base64.StdEncoding.DecodeString(whole) // It has only whole groups of valid characters.
			found = append(found, find(string(decoded), encodings-1)...)
		}
	}
	return found
}

// Mentions reports whether a document has at least the beginning of a loan's text or link.
func Mentions(document string) bool {
	text := Plain(document)
	return strings.Contains(text, "#/receipt/") || action.MatchString(text) || len(Find(document)) > 0
}

// Plain undoes the encodings of mail, URLs and HTML, and removes all spacing and quoting.
func Plain(document string) string {
	text := softBreak.ReplaceAllString(document, "")
	text = escape.ReplaceAllStringFunc(text, func(code string) string {
		b, _ := strconv.ParseUint(code[len(code)-2:], 16, 8) // The pattern ends with two hex digits.
		return string([]byte{byte(b)})
	})
	return squeeze(html.UnescapeString(markup.ReplaceAllString(text, "")))
}

// squeeze keeps only the characters that a receipt can have, which are ASCII. Editors turn hyphens into dashes.
func squeeze(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case unicode.Is(unicode.Dash, r):
			return '-'
		case r <= ' ' || r > '~' || strings.ContainsRune("<>|*`\\=", r):
			return -1
		}
		return r
	}, text)
}
