package passcommand

import (
	"errors"
	"strings"
	"unicode"
)

// split divides a command line into words. Quotes and backslashes keep a word together. It rejects
// shell syntax, which the program would otherwise receive as literal arguments.
func split(line string) ([]string, error) {
	var words []string
	var word strings.Builder
	var quote rune
	var inWord, escaped bool
	for _, r := range line + " " {
		switch {
		case escaped:
			if quote == '"' && !strings.ContainsRune("\"\\$`", r) {
				word.WriteByte('\\')
			}
			word.WriteRune(r)
			escaped = false
		case r == '\\' && quote != '\'':
			escaped, inWord = true, true
		case quote != 0 && r == quote:
			quote = 0
		case quote != '\'' && strings.ContainsRune("$`", r), quote == 0 && strings.ContainsRune("|&;<>()", r):
			return nil, errors.New("it does not run in a shell, so it cannot use pipes, redirections or variables: put those in a script")
		case quote != 0:
			word.WriteRune(r)
		case r == '\'' || r == '"':
			quote, inWord = r, true
		case !unicode.IsSpace(r):
			word.WriteRune(r)
			inWord = true
		case inWord:
			words, inWord = append(words, word.String()), false
			word.Reset()
		}
	}
	switch {
	case inWord:
		return nil, errors.New("it has an unclosed quote or ends with a backslash")
	case len(words) == 0:
		return nil, errors.New("it is empty")
	}
	return words, nil
}
