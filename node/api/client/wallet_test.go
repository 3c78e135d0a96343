package client_test

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/node/api/client"
	"golang.org/x/text/encoding/unicode"
)

// A wallet file is read however an editor saved it, and an error never shows a key.
func TestWalletFileAsEditorsSaveIt(t *testing.T) {
	_, _, _, w := setUp(t)
	name := filepath.Join(t.TempDir(), "wallet.json")
	if err := w.Save(name); err != nil {
		t.Fatal(err)
	}
	raw, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	text := string(raw)
	key := regexp.MustCompile(`"bitcoinKey": "([0-9a-f]{64})"`).FindStringSubmatch(text)[1]
	wide, err := unicode.UTF16(unicode.BigEndian, unicode.UseBOM).NewEncoder().Bytes(raw)
	if err != nil {
		t.Fatal(err)
	}
	load := func(b []byte) (*client.Wallet, error) {
		file := filepath.Join(t.TempDir(), "w.json")
		if err := os.WriteFile(file, b, 0o600); err != nil {
			t.Fatal(err)
		}
		return client.LoadWallet(file)
	}
	for how, b := range map[string][]byte{
		"a byte-order mark":   append([]byte("\xef\xbb\xbf"), raw...),
		"UTF-16":              wide,
		"Windows line ends":   bytes.ReplaceAll(raw, []byte("\n"), []byte("\r\n")),
		"non-breaking blanks": []byte(strings.ReplaceAll(text, "\": ", "\":\u00a0")),
		"a key with 0x":       []byte(strings.Replace(text, key, "0x"+strings.ToUpper(key), 1)),
	} {
		got, err := load(b)
		if err != nil || got.SignerBTC().ID() != w.SignerBTC().ID() || got.SignerETH().ID() != w.SignerETH().ID() {
			t.Errorf("%s: %v %v", how, got, err)
		}
	}
	for how, tc := range map[string]struct{ text, cause string }{
		"typographic quotes": {strings.Replace(text, `"bitcoinKey"`, "“bitcoinKey”", 1), "line 4 is not valid JSON: “ (U+201C)"},
		"a comma too many":   {strings.Replace(text, `"version": 1,`, `"version": 1,,`, 1), "line 2 is not valid JSON"},
		"a quoted number":    {strings.Replace(text, `"version": 1,`, `"version": "1",`, 1), "version: expected int"},
		"another code page":  {strings.Replace(text, "test network", "t\xe9st", 1), "line 3"},
		"a key cut off":      {strings.Replace(text, key, key[1:], 1), "Bitcoin key: not a private key"},
		"a key without end":  {strings.Replace(text, key+`"`, key, 1), "is not valid JSON"},
	} {
		_, err := load([]byte(tc.text))
		if err == nil || !strings.Contains(err.Error(), tc.cause) || strings.Contains(err.Error(), key[1:20]) {
			t.Errorf("%s: %v, want %q", how, err, tc.cause)
		}
	}
}
