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

	"github.com/coffer-network/coffer/testnet"
)

// theft: three of four operators put their key shares together and take everything. Guardians prove it
// by their own Bitcoin node and pay every depositor from the bonds of all.
func theft(t *testing.T, rests func()) {
	dir := filepath.Join(t.TempDir(), "net")
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	c := command(ctx, "testnet", "--demo=insurance", "--json", "--dir", dir)
	c.Stderr = writerFunc(func(b []byte) (int, error) {
		if bytes.Contains(b, []byte("operators locked")) {
			rests() // guardians wait for books, which members approve once a minute
		}
		return c.err.Write(b)
	})
	if err := c.Run(); err != nil {
		t.Fatalf("demo: %v\n%s\n%s%s", err, c.out.String(), c.err.String(), logs(dir))
	}
	lines := strings.Split(strings.TrimSpace(c.out.String()), "\n")
	var r testnet.Insured
	if err := json.Unmarshal([]byte(lines[len(lines)-1]), &r); err != nil {
		t.Fatal(err)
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
