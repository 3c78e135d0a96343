// Package tomlfile decodes TOML files that people write. It bounds the work that a file can cause,
// and replaces the decoder's messages, which quote the file and could reveal a password.
package tomlfile

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"sort"

	"github.com/pelletier/go-toml/v2"

	"github.com/coffer-network/coffer/internal/userfile"
	"github.com/coffer-network/coffer/ledger/address/typed"
)

const (
	// maxDepth limits nested brackets, on which the decoder recurses. Valid files need at most 4.
	maxDepth = 16

	// maxKeys limits keys and tables, for which the decoder needs quadratic time. Each asset of a
	// genesis has about 35.
	maxKeys = 5_000
)

// Read decodes the file at path into the struct to which into points. If edit is not nil, it may
// rewrite the text after the limits have been checked.
func Read(path string, into any, edit func([]byte) ([]byte, error)) error {
	text, err := userfile.Read(path, userfile.MaxSettings)
	if err != nil {
		return err // It names the file.
	}
	if err := load(text, into, edit); err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	return nil
}

func load(text []byte, into any, edit func([]byte) ([]byte, error)) error {
	text, err := typed.File(text)
	if err != nil {
		return err
	}
	ends, err := statementEnds(text)
	if err == nil && edit != nil {
		if text, err = edit(text); err == nil {
			ends, err = statementEnds(text)
		}
	}
	if err != nil {
		return err
	}
	if decode(text, into) == nil {
		return nil
	}
	// Many of the decoder's errors have no position, so find the shortest prefix that fails.
	target := reflect.TypeOf(into).Elem()
	try := func(i int) error { return decode(text[:ends[i]], reflect.New(target).Interface()) }
	bad := sort.Search(len(ends)-1, func(i int) bool { return try(i) != nil })
	return explain(text, ends[:bad+1], target, try(bad))
}

func decode(text []byte, into any) (err error) {
	defer func() {
		// The decoder panics on some wrong input, such as a date in place of a string.
		if recover() != nil {
			err = errors.New("invalid input")
		}
	}()
	return toml.NewDecoder(bytes.NewReader(text)).DisallowUnknownFields().Decode(into)
}

// token matches strings and comments, whose contents do not count, and the structural characters.
var token = regexp.MustCompile(`"""(?s:\\.|.)*?(?:"{3,5}|\z)|'''(?s:.*?)(?:'{3,5}|\z)|"(?:\\.|[^"\\\n])*"?|'[^'\n]*'?|#.*|[\[\]{}=.\n]`)

// statementEnds checks the limits, and returns the offset at which each statement ends. A statement
// is one line, or several if its value spans them.
func statementEnds(text []byte) ([]int, error) {
	var ends []int
	var depth, keys int
	for _, at := range token.FindAllIndex(text, -1) {
		switch text[at[0]] {
		case '[', '{':
			depth++
			keys++
		case ']', '}':
			depth = max(depth-1, 0)
		case '=', '.':
			keys++
		case '\n':
			if depth == 0 {
				ends = append(ends, at[1])
			}
		}
		if depth > maxDepth {
			return nil, fmt.Errorf("line %d: brackets are nested more than %d levels deep", lineAt(text, at[0]), maxDepth)
		}
		if keys > maxKeys {
			return nil, fmt.Errorf("the file has more than %d keys and tables", maxKeys)
		}
	}
	return append(ends, len(text)), nil
}

func lineAt(text []byte, offset int) int { return 1 + bytes.Count(text[:offset], []byte("\n")) }
