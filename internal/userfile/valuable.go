package userfile

import (
	"bytes"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/coffer-network/coffer/internal/receipttext"
	"github.com/coffer-network/coffer/ledger/address/typed"
)

// examinedBytes is far more than a wallet, or than an email with a receipt, has before the part that identifies it.
const examinedBytes = 1 << 20

// valuables are recognized by their content, because people rename and copy them. The first match names a file.
var valuables = []struct {
	name    string
	content *regexp.Regexp
}{
	{"a wallet", regexp.MustCompile(`"(bitcoinKey|ethereumKey|keystore|ciphertext|mnemonic)"`)},
	{"a pin file", regexp.MustCompile(`"masterPub"`)},
	{"the recovery kit of an escrow loan", regexp.MustCompile(`BEGIN\s+COFFER\s+ESCROW|"masterKey"`)},
	{"a wallet's record of its requests", regexp.MustCompile(`(?s)^\[.*"text": "[^"]* asks you to |^\{.*"rateLimitBps"`)},
	{"a backup", regexp.MustCompile(`^(coffer-backup/|age-encryption\.org/|-----BEGIN AGE )`)},
	{"a key", regexp.MustCompile(`PRIVATE KEY|AGE-SECRET-KEY-|[xtyzuv]prv\w{100}|(?m:^\s*(0x)?[0-9a-fA-F]{64}\s*$)`)},
	{"a key", regexp.MustCompile(`(?i)(secret|private|priv_?key|mnemonic|phrase)[\w -]{0,12}["']?\s*[:=]`)},
	{"a key", regexp.MustCompile(`^\[(\s*\d+\s*,){63}\s*\d+\s*\]$`)}, // of solana-keygen
	{"a key or a password", regexp.MustCompile(`^[\w+/=:.-]{32,}$`)},
}

var (
	// secretName matches the names of files whose content is an arbitrary text, and so cannot be recognized.
	secretName   = regexp.MustCompile(`(?i)^(pass|passphrase|password)(\.txt)?$|[._-](pass|passphrase|password|secret|key)(\.txt)?$`)
	settingsName = regexp.MustCompile(`^(guardian\.json|node\.toml)$`)
	// binary matches what no command prints. Key shares, archives and the wallets of other programs have it.
	binary = regexp.MustCompile(`[\x00-\x08\x0e-\x1a]`)
)

// valuable says what a file is if its loss can cost money, and returns "" otherwise. old has no surrounding space.
func valuable(path string, old []byte) string {
	old = old[:min(len(old), examinedBytes)]
	for _, v := range valuables {
		if v.content.Match(old) {
			return v.name
		}
	}
	switch {
	case receipttext.Mentions(string(old)) || bytes.HasPrefix(old, []byte("Loan receipt")):
		return "the receipt of a loan"
	case hasSecret(string(old)) || secretName.MatchString(filepath.Base(path)):
		return "a key or a password"
	case settingsName.MatchString(filepath.Base(path)):
		return "the settings that pin a cluster"
	case binary.Match(old):
		return "a key share, a backup or other binary data"
	}
	return ""
}

// hasSecret reports whether a text, or the value in one of its lines, is a recovery phrase or a private key.
func hasSecret(text string) bool {
	for line := range strings.Lines(text) {
		if typed.Secret(line[strings.LastIndexAny(line, ":=")+1:]) != "" {
			return true
		}
	}
	return typed.Secret(text) != ""
}
