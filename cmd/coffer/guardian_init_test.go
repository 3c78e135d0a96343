package main

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/node/guardian"
)

func TestGuardianDirectoryGainsSettings(t *testing.T) {
	dir, file := t.TempDir(), filepath.Join(t.TempDir(), "url")
	initWith := func(flags ...string) (string, int) {
		return runCoffer(t.Context(), append([]string{"guardian", "init", "--dir", dir}, flags...)...)
	}
	settings := func() guardian.Settings {
		g, err := guardian.Open(dir)
		if err != nil {
			t.Fatal(err)
		}
		return g.Settings
	}
	if text, code := initWith("--watch-only", "--genesis", strings.Repeat("ab", 32), "--node", "127.0.0.1:1", "--bitcoin", "127.0.0.1:2", "--notice", "1h"); code != 0 {
		t.Fatal(text)
	}
	want := settings()
	want.Ethereum, want.Solana, want.ICP, want.Venues = "http://127.0.0.1:3", "http://127.0.0.1:4/hunter2/v1", "http://127.0.0.1:5", []string{"kraken", "http://127.0.0.1:6/{asset}"}
	want.Networks = map[string]string{"base": "http://127.0.0.1:7/?key=a,b", "op": want.Solana}
	writeFile(t, file, want.Solana+"\n")
	if text, code := initWith("--ethereum", "127.0.0.1:3", "--solana", "@"+file, "--icp", want.ICP, "--venues", "Kraken, "+want.Venues[1]); code != 0 {
		t.Fatal(text)
	}
	for _, network := range []string{"Base=" + want.Networks["base"], "op=@" + file, "other=127.0.0.1:8", "other="} {
		if text, code := initWith("--network", network); code != 0 {
			t.Fatal(text)
		}
	}
	for cause, flags := range map[string][]string{
		"already a guardian":     {"--genesis", strings.Repeat("cd", 32)},
		"url must have the form": {"--ethereum", "ws://user:hunter2@127.0.0.1:3"},
		"expected NAME=URL":      {"--network", "http://127.0.0.1:7/hunter2"},
		"must have the name":     {"--network", "http://127.0.0.1:7/hunter2?a=b"},
		"unknown venue":          {"--venues", "nowhere"},
		"both required":          {"--bitcoin", ""},
	} {
		if text, code := initWith(flags...); code == 0 || !strings.Contains(text, cause) || strings.Contains(text, "hunter2") {
			t.Errorf("%s: exit code %d: %s", cause, code, text)
		}
	}
	if got := settings(); !reflect.DeepEqual(got, want) {
		t.Errorf("the settings are %+v, want %+v", got, want)
	}
	if _, err := os.Stat(filepath.Join(dir, "key")); err == nil {
		t.Error("a directory that only watches gained a key")
	}
	if text, code := initWith("--icp", "", "--venues", ""); code != 0 || settings().ICP != "" || len(settings().Venues) != 0 {
		t.Errorf("empty values removed nothing: %s", text)
	}
}
