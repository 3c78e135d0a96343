package testnet

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func writeScript(t *testing.T, name, script string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte("#!/bin/sh\n"+script), 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestDeprecatedChaos(t *testing.T) {
	var said strings.Builder
	c := Chaos{Seed: 7, Duration: time.Minute, RaftMillis: 300, Untimed: true, Say: &said}
	c.Self = writeScript(t, "coffer", `echo "$@" >&2; echo '{"ok":false,"leaks":2,"detail":{"n":4}}'; exit 1`)
	if report, err := c.Run(t.Context()); err != nil || report.Leaks != 2 {
		t.Errorf("a failed check: report %+v, error %v", report, err)
	}
	if want := "chaos --json --seed 7 --duration 1m0s --raft-millis 300 --untimed=true\n"; said.String() != want {
		t.Errorf("arguments %q, want %q", said.String(), want)
	}
	c.Self = writeScript(t, "coffer", `echo '{"error":"no network"}'; exit 1`)
	if _, err := c.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "no network") {
		t.Errorf("a run without a report: %v", err)
	}
}

func TestDeprecatedEthNode(t *testing.T) {
	program := writeScript(t, "coffer-ethnode", `
test "$4" = 0 && exit 1
trap 'exit 0' TERM
echo "ready http://127.0.0.1:$4"
while :; do sleep 0.1; done`)
	t.Setenv("PATH", filepath.Dir(program)+string(os.PathListSeparator)+os.Getenv("PATH"))
	ctx, cancel := context.WithCancel(testContext(t))
	defer cancel()
	var url string
	ready := func(at string) { url = at; cancel() }
	if err := RunEthNode(ctx, EthNodeConfig{}, ready); err == nil {
		t.Error("the program failed, but no error was returned")
	}
	if err := RunEthNode(ctx, EthNodeConfig{Port: 8545}, ready); err != nil || url != "http://127.0.0.1:8545" {
		t.Errorf("ready at %q, error %v", url, err)
	}
}
