package config

import (
	"flag"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/node/alert"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/policy"
)

// tables are the types of which node.toml is made.
var tables = []any{Config{}, ChainConfig{}, policy.Limit{}, DiskLimits{}, BackupTo{}, alert.Rule{}, client.Contact{}}

var write = flag.Bool("write", false, "regenerate the node.toml in docs/reference/config.md")

// docs/reference/config.md shows the node.toml that `coffer node init` writes, with every key and default.
func TestSettingsAreInTheManual(t *testing.T) {
	const page = "../../docs/reference/config.md"
	b, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	model, err := settingsModel()
	if err != nil {
		t.Fatal(err)
	}
	before, rest, _ := strings.Cut(string(b), "```toml\n")
	shown, after, ok := strings.Cut(rest, "```\n")
	switch {
	case !ok:
		t.Fatal("docs/reference/config.md has no TOML block")
	case *write:
		if err := os.WriteFile(page, []byte(before+"```toml\n"+string(model)+"```\n"+after), 0o644); err != nil {
			t.Fatal(err)
		}
	case shown != string(model):
		t.Error("the node.toml in docs/reference/config.md differs from the one that coffer node init writes; run: go test ./node/config -run TestSettingsAreInTheManual -write")
	}
}

// In every path of node.toml, ~ is the home directory.
func TestPathsOfSettings(t *testing.T) {
	t.Setenv("HOME", "/home/us")
	var text strings.Builder
	n := 0
	for _, of := range tables {
		for f := range reflect.TypeOf(of).Fields() {
			key, _, _ := strings.Cut(f.Tag.Get("toml"), ",")
			if !strings.HasSuffix(key, "_file") && key != "folder" {
				continue
			}
			n++
			table := map[string]string{"cookie_file": "[[chain]]\n", "secret_file": "[[alerts]]\n", "folder": "[backup_to]\n"}[key]
			text.WriteString(table + key + " = \"~/x" + key + "\"\n")
		}
	}
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/node.toml", []byte(text.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for _, path := range c.paths() {
		if strings.HasPrefix(*path, "/home/us/x") {
			found++
		}
	}
	if n < 4 || found != n {
		t.Errorf("%d of %d paths are at home: %q", found, n, text.String())
	}
}
