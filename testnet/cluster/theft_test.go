package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/testnet/demo"
)

// runDemo runs a demo in a new directory and decodes its last line. It calls rests when the demo prints restsAt.
func runDemo(t *testing.T, name, restsAt string, rests func(), result any, flags ...string) (dir string) {
	dir = filepath.Join(t.TempDir(), "net")
	runDemoIn(t, dir, name, restsAt, rests, result, flags...)
	return dir
}

func runDemoIn(t *testing.T, dir, name, restsAt string, rests func(), result any, flags ...string) {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
	defer cancel()
	c := command(ctx, append([]string{"testnet", "--demo=" + name, "--json", "--dir", dir}, flags...)...)
	c.Stderr = writerFunc(func(b []byte) (int, error) {
		if bytes.Contains(b, []byte(restsAt)) {
			rests()
		}
		return c.err.Write(b)
	})
	if err := c.Run(); err != nil {
		t.Fatalf("demo: %v\n%s\n%s%s", err, c.out.String(), c.err.String(), logs(dir))
	}
	lines := strings.Split(strings.TrimSpace(c.out.String()), "\n")
	if err := json.Unmarshal([]byte(lines[len(lines)-1]), result); err != nil {
		t.Fatal(err)
	}
}

// rekey rotates the keys under a running loan, on all four chains.
func rekey(t *testing.T, rests func()) {
	var r demo.Rekeyed
	dir := runDemo(t, "rekey", "Alice withdraws", rests, &r)
	if !r.OK || len(r.FeesUSD) != 4 {
		t.Errorf("ok %v, fees %v", r.OK, r.FeesUSD)
	}
	noSecrets(t, dir)
}

// theft has three of four operators combine their key shares and steal everything. Guardians prove the theft with their
// own chain nodes and pay every depositor from all operators' bonds.
func theft(t *testing.T, rests func()) {
	var r demo.Insured
	dir := runDemo(t, "insurance", "operators locked", rests, &r) // guardians wait for a state root, which comes once a minute
	if r.ThievesGainUSD >= 0 {
		t.Errorf("the thieves gained %.2f USD", r.ThievesGainUSD)
	}
	var names []string
	for _, s := range r.Steps {
		names = append(names, s.Name)
	}
	if want := []string{"bond", "coverage", "theft", "halt", "evidence", "slash", "repay"}; !r.OK || !slices.Equal(names, want) || r.ClaimsUnpaid != 0 {
		t.Errorf("ok %v, steps %v, %d sats unpaid", r.OK, names, r.ClaimsUnpaid)
	}
	for _, b := range r.Bore[:len(r.Bore)-1] {
		if b.Had == 0 || b.Left != b.Had {
			t.Errorf("%s had %d sats and has %d", b.Who, b.Had, b.Left)
		}
	}
	noSecrets(t, dir)
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(b []byte) (int, error) { return f(b) }
