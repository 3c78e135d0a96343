package tomlfile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/coffer-network/coffer/ledger/address/typed"
)

var (
	tableHeader = regexp.MustCompile(`^\s*\[+([^\]\n]*)`)
	assignment  = regexp.MustCompile(`^([^=\n#]*)=\s*(.*)`)
	quotedWhole = regexp.MustCompile(`^['"][0-9][0-9_, ]*['"]`)

	// plainKey matches what may be shown of an unknown key. Anything else may be a pasted secret.
	plainKey = regexp.MustCompile(`^[A-Za-z][A-Za-z_-]{0,23}[0-9]{0,2}$`)
)

// textFormats describe the types that parse their own text, by the name of the type.
var textFormats = map[string]string{
	"Duration":   "a duration that is not negative, such as '5s' or '750ms'",
	"Checkpoint": "HEIGHT:HEAD in quotes, as `coffer status` shows it on another operator's node",
	"MemberID":   "a member ID of 64 hex digits in quotes",
	"Int":        "an amount in base units, which is a whole number such as '1000000'",
}

// statement is the part of a file that the decoder rejected.
type statement struct {
	text  []byte
	line  int
	path  []string // The table, followed by the key if the statement has one.
	key   string
	value string // The rest of the key's line. It must never be shown.
}

// lastStatement returns the statement that ends at the last of ends.
func lastStatement(text []byte, ends []int) statement {
	var s statement
	start := 0
	for _, end := range ends {
		s.text = text[start:end]
		if header := tableHeader.FindSubmatch(s.text); header != nil {
			s.path = splitKey(header[1])
		}
		start = end
	}
	s.line = lineAt(text, start-len(s.text))
	if parts := assignment.FindSubmatch(s.text); parts != nil && !tableHeader.Match(s.text) {
		key := splitKey(parts[1])
		s.path, s.key, s.value = append(s.path, key...), key[len(key)-1], strings.TrimSpace(string(parts[2]))
	}
	return s
}

func splitKey(key []byte) []string {
	parts := strings.Split(string(key), ".")
	for i := range parts {
		parts[i] = strings.Trim(parts[i], " \t\r'\"")
	}
	return parts
}

// explain describes cause, the decoder's error for the last statement, without quoting any value.
func explain(text []byte, ends []int, target reflect.Type, cause error) error {
	s := lastStatement(text, ends)
	want, name := typeAt(target, s.path), ""
	if want != nil && plainKey.MatchString(s.key) {
		name = " (" + s.key + ")"
	}
	var unknown *toml.StrictMissingError
	var syntax *toml.DecodeError
	alone := decode(s.text, &map[string]any{})
	switch {
	case errors.As(alone, &syntax):
		row, _ := syntax.Position()
		line := s.line + row - 1
		return fmt.Errorf("line %d%s is not valid TOML: %s", line, name, cmp.Or(typed.Odd(text, line), syntaxAdvice(s, want)))
	case errors.As(cause, &unknown):
		return unknownKey(s, unknown.Errors[0].Key())
	case want == nil:
		return unknownKey(s, s.path)
	case alone != nil || cause != nil && strings.Contains(cause.Error(), " already "):
		return fmt.Errorf("line %d%s: this key or table is already defined", s.line, name)
	case quotedWhole.MatchString(s.value) && (reflect.Zero(want).CanInt() || reflect.Zero(want).CanUint()) && textFormats[want.Name()] == "":
		return fmt.Errorf("line %d%s: write the number without quotes, commas or spaces", s.line, name)
	}
	return fmt.Errorf("line %d%s: expected %s", s.line, name, describe(want))
}

func unknownKey(s statement, path []string) error {
	if slices.ContainsFunc(path, func(part string) bool { return !plainKey.MatchString(part) }) {
		return fmt.Errorf("line %d: unknown key", s.line)
	}
	if last := len(path) - 1; last > 0 {
		return fmt.Errorf("line %d: unknown key %s in the table %s", s.line, path[last], strings.Join(path[:last], "."))
	}
	return fmt.Errorf("line %d: unknown key %s", s.line, strings.Join(path, "."))
}

func syntaxAdvice(s statement, want reflect.Type) string {
	switch {
	case bytes.ContainsRune(bytes.ReplaceAll(s.text, []byte("\r\n"), nil), '\r'):
		return "save the file with LF or CRLF line endings"
	case bytes.HasPrefix(bytes.TrimSpace(s.text), []byte("```")):
		return "remove the Markdown code fence"
	case s.key == "" || want == nil:
		return "expected key = value, a [table] or a # comment"
	case strings.HasSuffix(s.value, "%") && want.Kind() != reflect.String:
		return `write a ratio in quotes, such as "75 %"`
	case strings.HasPrefix(s.value, `"`) && bytes.ContainsRune(s.text, '\\'):
		return "write text that contains a backslash in single quotes"
	}
	return "expected " + describe(want)
}

// typeAt returns the type of the setting at path, or nil if there is no such setting.
func typeAt(t reflect.Type, path []string) reflect.Type {
	if len(path) == 0 {
		return t
	}
	switch t.Kind() {
	case reflect.Slice:
		return typeAt(t.Elem(), path)
	case reflect.Map:
		return typeAt(t.Elem(), path[1:])
	case reflect.Struct:
		for field := range t.Fields() {
			key, _, _ := strings.Cut(field.Tag.Get("toml"), ",")
			if field.IsExported() && key != "-" && strings.EqualFold(cmp.Or(key, field.Name), path[0]) {
				return typeAt(field.Type, path[1:])
			}
		}
	default:
	}
	return nil
}

// describe describes how a value of type t is written.
func describe(t reflect.Type) string {
	switch zero := reflect.Zero(t); {
	case textFormats[t.Name()] != "":
		return textFormats[t.Name()]
	case t.Kind() == reflect.String:
		return "text in quotes, on one line"
	case t.Kind() == reflect.Bool:
		return "true or false, without quotes"
	case t.Kind() == reflect.Uint8:
		return fmt.Sprintf("a whole number from 0 to %d", math.MaxUint8)
	case zero.CanUint():
		return "a whole number that is not negative and has at most 18 digits, such as 1500 or 1_500"
	case zero.CanInt():
		return "a whole number, such as 1500 or 1_500"
	case t.Kind() != reflect.Slice:
		return "a table with a [name] header and valid values"
	case t.Elem().Kind() == reflect.Struct && textFormats[t.Elem().Name()] == "":
		return "tables with [[name]] headers and valid values"
	}
	return "a list in square brackets, separated by commas, in which each item is " + describe(t.Elem())
}
