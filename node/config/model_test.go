package config

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/node/plan/plantest"
)

// A new node.toml shows and describes every key with its default. A new key must be added to example and
// settingWords.
func TestNewSettingsHaveEveryKey(t *testing.T) {
	dir := t.TempDir()
	if made, err := Init(dir); err != nil || !made {
		t.Fatal(made, err)
	}
	file := filepath.Join(dir, "node.toml")
	info, err := os.Stat(file)
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("mode %v, %v: it will hold passwords", info.Mode(), err)
	}
	begin, err := Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	g, _ := plantest.Genesis(plantest.Start)
	if err := begin.Validate(g); err != nil {
		t.Errorf("what a new node begins with: %v", err)
	}

	// Uncomment all keys.
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	all := regexp.MustCompile(`(?m)^# (\[|[A-Za-z_0-9]+ = )`).ReplaceAllString(string(text), "$1")
	if err := os.WriteFile(file, []byte(all), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("HOME", "/home/us")
	got, err := Load(dir)
	if err != nil {
		t.Fatalf("%v\n%s", err, all)
	}
	var look func(table string, v reflect.Value)
	look = func(table string, v reflect.Value) {
		for f, value := range v.Fields() {
			key, _, _ := strings.Cut(f.Tag.Get("toml"), ",")
			if key == "-" {
				continue
			}
			key = table + key
			if _, ok := settingWords[key]; !ok {
				t.Errorf("%s: not said what it is", key)
			}
			if value.IsZero() || value.Kind() == reflect.Slice && value.Len() == 0 {
				t.Errorf("%s: not in the model, or without a value", key)
				continue
			}
			if value.Kind() == reflect.Slice {
				value = value.Index(0)
			}
			if value.Kind() == reflect.Struct && value.Type().PkgPath() != "github.com/coffer-network/coffer/consensus" {
				look(key+".", value)
			}
		}
	}
	look("", reflect.ValueOf(got))

	if err := os.WriteFile(file, []byte("api = 'x'\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if made, err := Init(dir); err != nil || made {
		t.Errorf("a node.toml that was there: made %v, %v", made, err)
	}
	if b, err := os.ReadFile(file); err != nil || string(b) != "api = 'x'\n" {
		t.Errorf("it is %q now, %v", b, err)
	}
}
