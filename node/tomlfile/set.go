package tomlfile

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/coffer-network/coffer/ledger/address/typed"
)

// Set returns text with a value assigned to a key of a top-level table, or of the root if table is
// empty. All other statements and all comments are kept. Keys are compared without regard to case.
func Set(text []byte, table, key string, value any) ([]byte, error) {
	text, err := typed.File(text)
	if err != nil {
		return nil, err
	}
	newline := "\n"
	if bytes.Contains(text, []byte("\r\n")) {
		newline = "\r\n"
	}
	if !bytes.HasSuffix(text, []byte("\n")) {
		text = slices.Concat(text, []byte(newline))
	}
	ends, err := statementEnds(text)
	if err != nil {
		return nil, err
	}
	// A new key is inserted at insertAt, after the prefix that places it in its table.
	path, insertAt, prefix := []string{key}, 0, ""
	if table != "" {
		path, insertAt, prefix = []string{table, key}, len(text), newline+"["+table+"]"+newline
	}
	var header []string
	start := 0
	for _, end := range ends {
		s := lastStatement(text[start:end], []int{end - start})
		full := slices.Concat(header, s.path)
		switch {
		case len(s.path) == 0: // This is a comment or an empty line.
		case s.key == "":
			if header = s.path; strings.EqualFold(header[0], table) {
				insertAt, prefix = end, ""
			}
		case slices.EqualFunc(full, path, strings.EqualFold):
			return replaceValue(text, start, end, value)
		case len(full) == 1 && strings.EqualFold(full[0], table):
			var inline map[string]map[string]any
			if decode(s.text, &inline) != nil {
				return nil, errors.New(table + " must be a table")
			}
			entries := map[string]any{}
			maps.Copy(entries, inline[s.key])
			maps.DeleteFunc(entries, func(k string, _ any) bool { return strings.EqualFold(k, key) })
			entries[key] = value
			return replaceValue(text, start, end, entries)
		case header == nil && strings.EqualFold(full[0], table): // The table is written with dotted keys.
			insertAt, prefix = end, full[0]+"."
		}
		start = end
	}
	line, err := encodeAssignment(key, value)
	return slices.Concat(text[:insertAt], []byte(prefix+line+newline), text[insertAt:]), err
}

// replaceValue replaces the value of the assignment in text[start:end].
func replaceValue(text []byte, start, end int, value any) ([]byte, error) {
	old := text[start:end]
	for _, at := range token.FindAllIndex(old, -1) {
		if old[at[0]] == '#' && !bytes.ContainsRune(bytes.TrimSpace(old[at[0]:]), '\n') { // Earlier comments are inside the value.
			old = old[:at[0]]
			break
		}
	}
	from, to := start+bytes.IndexByte(old, '='), start+len(bytes.TrimRight(old, " \t\r\n"))
	line, err := encodeAssignment("key", value)
	return slices.Concat(text[:from], []byte(strings.TrimPrefix(line, "key ")), text[to:]), err
}

func encodeAssignment(key string, value any) (string, error) {
	var line strings.Builder
	err := toml.NewEncoder(&line).SetTablesInline(true).Encode(map[string]any{key: value})
	return strings.TrimSpace(line.String()), err
}
