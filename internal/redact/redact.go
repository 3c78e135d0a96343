// Package redact removes credentials from text that a server may have written, before the text is
// logged or shown.
package redact

import (
	"encoding/base64"
	"net/url"
	"regexp"
	"strconv"
	"strings"
)

const (
	// fragment is the length from which a part of a secret is removed. Whole secrets are not enough
	// to look for, because servers and error messages shorten what they quote.
	fragment = 5
	// shortestKey is the length from which a word in a URL may be a key. Shorter ones are like "v2".
	shortestKey = 6
	// maxErrorBytes bounds how much of a log line a server can write.
	maxErrorBytes = 500
)

// plainName matches user names and words of a URL such as "ethereum-mainnet". Their fragments are
// ordinary words, so only the whole name is removed.
var plainName = regexp.MustCompile(`^[a-z_-]{1,16}$`)

// Secrets are the texts with which a client authenticates itself to servers.
type Secrets []secret

type secret struct {
	text    string // Folded.
	minimum int    // The length of the shortest part to remove.
}

// AddURL adds the credentials in an address, and the words of its path and query.
func (s *Secrets) AddURL(address string) {
	u, err := url.Parse(address)
	if err != nil {
		s.add(address, false)
		return
	}
	if u.User != nil {
		password, _ := u.User.Password()
		s.AddLogin(u.User.Username(), password)
	}
	query, _ := url.QueryUnescape(u.RawQuery)
	all := strings.Join([]string{u.Path, u.EscapedPath(), u.RawQuery, query}, "/")
	for word := range strings.FieldsFuncSeq(all, func(r rune) bool { return strings.ContainsRune("/&=", r) }) {
		if len(word) >= shortestKey {
			s.add(word, plainName.MatchString(word))
		}
	}
}

// AddLogin adds a user name and a password, also as they appear in an Authorization header.
func (s *Secrets) AddLogin(user, password string) {
	if user != "" || password != "" {
		s.add(user, plainName.MatchString(user))
		s.add(password, false)
		s.add(base64.StdEncoding.EncodeToString([]byte(user+":"+password)), false)
	}
}

func (s *Secrets) add(text string, onlyWhole bool) {
	if text == "" {
		return
	}
	quoted := strconv.Quote(text)
	for _, form := range []string{text, quoted[1 : len(quoted)-1], url.QueryEscape(text)} {
		minimum := len(form)
		if !onlyWhole {
			minimum = min(minimum, fragment)
		}
		*s = append(*s, secret{fold(form), minimum})
	}
}

// Hide returns err with a message that is redacted and of limited length. The result wraps err.
func (s Secrets) Hide(err error) error {
	if err == nil {
		return nil
	}
	text := err.Error()
	// Redact past the limit, so that the limit cannot cut a secret into an unrecognized remainder.
	shown := s.Redact(text[:min(len(text), 4*maxErrorBytes)])
	if len(shown) > maxErrorBytes {
		shown = shown[:maxErrorBytes] + "…"
	}
	if shown == text {
		return err
	}
	return hiddenError{err, shown}
}

type hiddenError struct {
	cause error
	text  string
}

func (h hiddenError) Error() string { return h.text }
func (h hiddenError) Unwrap() error { return h.cause }

// Redact replaces the secrets in text, and their fragments, with "xxxxx". It ignores the case of
// ASCII letters. A secret that is shorter than a fragment is replaced only where it is a whole word.
func (s Secrets) Redact(text string) string {
	folded, hidden := fold(text), make([]bool, len(text))
	inWord := func(i int) bool {
		return i >= 0 && i < len(folded) && ('a' <= folded[i] && folded[i] <= 'z' || '0' <= folded[i] && folded[i] <= '9')
	}
	for _, secret := range s {
		n := secret.minimum
		for i := 0; i+n <= len(folded); i++ {
			if strings.Contains(secret.text, folded[i:i+n]) && (n >= fragment || !inWord(i-1) && !inWord(i+n)) {
				for j := range n {
					hidden[i+j] = true
				}
			}
		}
	}
	var out strings.Builder
	for i := range len(text) {
		if !hidden[i] {
			out.WriteByte(text[i])
		} else if i == 0 || !hidden[i-1] {
			out.WriteString("xxxxx")
		}
	}
	return out.String()
}

// fold turns ASCII letters into lower case. Unlike strings.ToLower, it keeps every byte's position.
func fold(text string) string {
	b := []byte(text)
	for i, c := range b {
		if 'A' <= c && c <= 'Z' {
			b[i] = c + 'a' - 'A'
		}
	}
	return string(b)
}
