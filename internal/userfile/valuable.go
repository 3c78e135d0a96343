package userfile

import (
	"bytes"
	"path/filepath"
	"regexp"
	"slices"
	"unicode/utf8"
)

// Keys come in too many formats to list. What they have in common is a long random value, a list of words or of bytes, or
// binary data. Pins and receipts have such a value too. A file without any of these can be replaced.
var (
	longValue = regexp.MustCompile(`[\w+/=-]{32,}`)
	// phraseOrBytes matches a recovery phrase, which may be numbered, or a key as a list of numbers.
	phraseOrBytes = regexp.MustCompile(`(?i)(\b[a-z]{3,8}\b[^a-z]*){12}|(\d+\s*,\s*){31}`)
	binary        = regexp.MustCompile(`[\x00-\x08\x0e-\x1a]`)
	// secretName matches the names of files whose content is any text that a person has chosen.
	secretName = regexp.MustCompile(`(?i)(^|[._-])(pass|passphrase|password|secret|key)(\.txt)?$`)
)

// mayBeValuable reports whether a file could be a wallet, a key, a receipt, a pin or a backup. It errs toward true.
func mayBeValuable(path string, old []byte) bool {
	isRandom := func(value []byte) bool {
		return bytes.ContainsAny(value, "0123456789") && len(bytes.Trim(value, "-=_")) >= 32
	}
	return secretName.MatchString(filepath.Base(path)) || binary.Match(old) || !utf8.Valid(old) || phraseOrBytes.Match(old) ||
		slices.ContainsFunc(longValue.FindAll(old, -1), isRandom)
}
