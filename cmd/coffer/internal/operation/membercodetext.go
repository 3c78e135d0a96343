package operation

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/coffer-network/coffer/ledger"
)

// parseMemberCodes finds one or more codes in the text that people paste, such as an email or a command's output. It
// ignores case, spaces, line breaks, punctuation and the words around the codes, but reports whatever looks like a
// damaged code. Errors never repeat the text, which could be a secret.
func parseMemberCodes(words ...string) ([]ledger.Member, error) {
	members, _, err := findMemberCodes(words)
	return members, err
}

// parseCodeArguments is parseMemberCodes for arguments that must each contain a code or a part of one. An argument
// without a code cannot be told from a member whose code is missing, so it is an error.
func parseCodeArguments(args []string) ([]ledger.Member, error) {
	members, spans, err := findMemberCodes(args)
	if err != nil {
		return nil, err
	}
	start := 0
	for i, arg := range args {
		end := start + len(arg)
		letters, _ := lettersOf(arg)
		isPunctuation := letters == "" && strings.TrimSpace(arg) != ""
		if !isPunctuation && !slices.ContainsFunc(spans, func(s byteRange) bool { return s.start < end && start < s.end }) {
			return nil, fmt.Errorf(`argument %d contains no member code, so a member may be missing: pass only codes, or put each text that contains one in quotes, as in "$(cat email.txt)"`, i+1)
		}
		start = end + len(" ")
	}
	return members, nil
}

// byteRange is a range of bytes in a text.
type byteRange struct{ start, end int }

// findMemberCodes also returns where each code is in the words, joined by spaces.
func findMemberCodes(words []string) (members []ledger.Member, spans []byteRange, err error) {
	text := strings.Join(words, " ")
	letters, offsets := lettersOf(text)
	fail := func(err error) ([]ledger.Member, []byteRange, error) {
		return nil, nil, fmt.Errorf("member code %d: %w", len(members)+1, err)
	}
	parts := strings.Split(letters, codePrefix)
	next, read := len(parts[0]), 0 // offsets in letters and in text
	for _, part := range parts[1:] {
		start := next
		next += len(codePrefix) + len(part)
		m, chars, err := decodeMemberCode(part)
		if chars == 0 && !beginsCode(text, offsets[start]) {
			continue
		}
		if hasCodeRemains(text[read:offsets[start]]) {
			return fail(errCodeRemains)
		}
		if err != nil {
			return fail(err)
		}
		end := start + len(codePrefix) + chars
		members, read = append(members, m), offsets[end]
		spans = append(spans, byteRange{offsets[start], offsets[end-1] + 1})
	}
	switch {
	case hasCodeRemains(text[read:]):
		return fail(errCodeRemains)
	case members == nil:
		return nil, nil, fmt.Errorf(`expected a member code, which begins with %s: "coffer node code" prints it on the member's machine`, codePrefix)
	}
	for _, match := range labeledID.FindAllStringSubmatch(text, -1) {
		if match[1] == "" && !slices.ContainsFunc(members, func(m ledger.Member) bool { return strings.EqualFold(m.ID.String(), match[2]) }) {
			return nil, nil, errors.New(`the text has 64 hex digits that may be a member ID without its member code: pass the code that "coffer node code" prints on that machine, or remove the digits`)
		}
	}
	return members, spans, nil
}

var errCodeRemains = fmt.Errorf("it is damaged, or does not begin with %s: copy the whole code again", codePrefix)

// lettersOf returns the letters and digits of a text in lowercase, and for each of their bytes and their end the offset
// in the text.
func lettersOf(text string) (letters string, offsets []int) {
	var b strings.Builder
	for i, r := range text {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			b.WriteRune(unicode.ToLower(r))
		}
		for len(offsets) < b.Len() {
			offsets = append(offsets, i)
		}
	}
	return b.String(), append(offsets, len(text))
}

var (
	// codeWord matches a word that begins with the prefix, including one that an ellipsis has shortened.
	codeWord = regexp.MustCompile(`^(?i)` + codePrefix + `[a-z0-9]*(\.\.|\.?($|[^a-z0-9./@_-]))`)

	// codeRun matches more characters of a code's alphabet than a word has. Base64, as in the signature of an email,
	// does not match because it mixes cases.
	codeRun = regexp.MustCompile(`[a-z2-7]{30,}|[A-Z2-7]{30,}`)

	// labeledID matches a member ID, or the genesis hash that "coffer node join" prints.
	labeledID = regexp.MustCompile(`(?i)(genesis\W*)?\b(?:0x)?([0-9a-f]{64})\b`)
)

// beginsCode reports whether the prefix at an offset is meant as a code, unlike "Coffer 1.0", a host or a directory.
func beginsCode(text string, offset int) bool {
	return codeWord.MatchString(text[offset:]) && (offset == 0 || !strings.ContainsRune("/.@_-", rune(text[offset-1])))
}

// hasCodeRemains reports whether the text between codes contains a code without its prefix, or a long part of one.
func hasCodeRemains(text string) bool {
	for _, run := range codeRun.FindAllString(text, -1) {
		if isHex := strings.Trim(strings.ToLower(run), "abcdef234567") == ""; !isHex && strings.ContainsAny(run, "234567") {
			return true
		}
	}
	letters, _ := lettersOf(text)
	for i := range letters {
		if _, chars, _ := decodeMemberCode(letters[i:]); chars > 0 {
			return true
		}
	}
	return false
}
