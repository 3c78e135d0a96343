package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/node/alert"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"golang.org/x/text/encoding/unicode"
)

func loadText(t *testing.T, text []byte) (Config, error) {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "node.toml"), text, 0o600); err != nil {
		t.Fatal(err)
	}
	return Load(dir)
}

func TestConfigAsEditorsSaveIt(t *testing.T) {
	c := testConfig(t.TempDir())
	if err := c.Save(); err != nil {
		t.Fatal(err)
	}
	raw, err := os.ReadFile(filepath.Join(c.Dir, "node.toml"))
	if err != nil {
		t.Fatal(err)
	}
	text := string(raw)
	wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().Bytes(raw)
	if err != nil {
		t.Fatal(err)
	}
	for name, b := range map[string][]byte{
		"a byte-order mark":   []byte("\ufeff" + text),
		"UTF-16":              wide,
		"Windows line ends":   []byte(strings.ReplaceAll(text, "\n", "\r\n")),
		"non-breaking blanks": []byte(strings.ReplaceAll(text, " = ", "\u00a0=\u00a0")),
	} {
		got, err := loadText(t, b)
		if err != nil || got.API != c.API || len(got.Chains) != 2 || got.Chains[0] != c.Chains[0] || got.FeeEvery != c.FeeEvery {
			t.Errorf("%s: %+v %v", name, got, err)
		}
	}
	for name, tc := range map[string]struct {
		text   string
		causes []string
	}{
		"typographic quotes": {"name = 'x'\napi = “127.0.0.1:1”\n", []string{"line 2", "(api)", "U+201C"}},
		"another code page":  {"name = 'x'\noperator = 'Z\xfcrich'\n", []string{"line 2", "0xfc", "UTF-8"}},
		"a number":           {"name = 'x'\n\napi = 7\n", []string{"line 3", "(api)"}},
		"a secret":           {"[[chain]]\npassword = hunter2\n", []string{"line 2", "(password)"}},
	} {
		_, err := loadText(t, []byte(tc.text))
		for _, want := range append(tc.causes, "node.toml") {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v, want %q", name, err, want)
			}
		}
		if err != nil && strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: the error shows it: %v", name, err)
		}
	}
}

// Every setting that must be a loopback address accepts localhost.
func TestConfigTakesLocalhost(t *testing.T) {
	g, _ := plantest.Genesis(plantest.Start)
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte(strings.Repeat("s", 32)), 0o600); err != nil {
		t.Fatal(err)
	}
	c := testConfig(t.TempDir())
	c.Operator, c.Screen = "localhost:9000", "http://localhost:9001/screen"
	c.Prices = []string{"http://localhost:1/a/{asset}", "http://LOCALHOST:1/b/{asset}", "http://localhost:1/c/{asset}"}
	c.Alerts = []alert.Rule{{Kind: alert.OutflowSent, Account: "0x" + strings.Repeat("AB", 16), URL: "http://localhost:9002/", Secret: secret}}
	if err := c.Save(); err != nil {
		t.Fatal(err)
	}
	got, err := Load(c.Dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := got.Validate(g); err != nil {
		t.Errorf("localhost: %v", err)
	}
	if got.Prices[0] != "http://127.0.0.1:1/a/{asset}" || got.Alerts[0].Account != strings.Repeat("ab", 16) {
		t.Errorf("read as %+v", got)
	}
}
