package icpnode_test

import (
	"bytes"
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains/icp/wire"
	"github.com/coffer-network/coffer/internal/series"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/testnet/icpnode"
	"github.com/fxamacker/cbor/v2"
)

// TestSDK runs the official client against the emulator. The client verifies certificates and signatures, transfers
// coins with both methods, decodes rejections, and accepts nothing under the main network's root key.
func TestSDK(t *testing.T) {
	series.LongTest(t, "installs npm packages")
	node, err := exec.LookPath("node")
	if err != nil && os.Getenv("CI") == "" {
		t.Skip("no Node.js")
	}
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for _, name := range []string{"package.json", "package-lock.json", "client.mjs"} {
		b, err := os.ReadFile(filepath.Join("sdk", name))
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	install := exec.CommandContext(ctx, "npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline")
	install.Dir = dir
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("npm ci: %v\n%s", err, out)
	}
	n, err := icpnode.New(icpnode.Config{Seed: []byte("sdk")})
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewServer(n)
	defer s.Close()
	client := exec.CommandContext(ctx, node, "client.mjs", s.URL, icpnode.ICP, icpnode.Token)
	client.Dir = dir
	out, err := client.CombinedOutput()
	if err != nil || !strings.HasSuffix(strings.TrimSpace(string(out)), "all as it should be") {
		t.Fatalf("%v\n%s", err, out)
	}
}

// After a restart, the ledgers have exactly the same blocks.
func TestRestart(t *testing.T) {
	path := filepath.Join(t.TempDir(), "ledgers")
	now := time.Unix(1_798_000_000, 5)
	cfg := icpnode.Config{Seed: []byte("x"), Path: path, Now: func() time.Time { return now }}
	status := func(n *icpnode.Node) string {
		r := httptest.NewRecorder()
		n.ServeHTTP(r, httptest.NewRequest(http.MethodGet, "/api/v2/status", nil))
		return r.Body.String()
	}
	one, err := icpnode.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	for i := range 3 {
		if at, err := one.Fund(icpnode.Token, "rrkah-fqaaa-aaaaa-aaaaq-cai", 5); err != nil || at != uint64(i) {
			t.Fatal(at, err)
		}
	}
	if err := one.Close(); err != nil {
		t.Fatal(err)
	}
	two, err := icpnode.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer two.Close()
	if at, err := two.Fund(icpnode.Token, "rrkah-fqaaa-aaaaa-aaaaq-cai", 5); err != nil || at != 3 || status(one) != status(two) {
		t.Errorf("block %d, %v", at, err)
	}
	if _, err := two.Fund(icpnode.ICP, "nobody", 5); err == nil {
		t.Error("nobody was funded")
	}
}

// A subnet can certify only its own canisters, in either format in which the root lists them.
func TestCertificates(t *testing.T) {
	n, err := icpnode.New(icpnode.Config{Seed: []byte("certificates")})
	if err != nil {
		t.Fatal(err)
	}
	stranger, err := icpnode.New(icpnode.Config{Seed: []byte("others")})
	if err != nil {
		t.Fatal(err)
	}
	id := func(name string) []byte {
		b, err := address.ParsePrincipal(name)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	for _, version := range []string{"v2", "v3"} {
		for _, name := range []string{icpnode.ICP, icpnode.Token} {
			body, err := cbor.Marshal(map[string]any{"content": map[string]any{"request_type": "read_state", "sender": []byte{4}, "paths": []any{}, "ingress_expiry": uint64(time.Now().Add(time.Minute).UnixNano())}})
			if err != nil {
				t.Fatal(err)
			}
			r := httptest.NewRecorder()
			n.ServeHTTP(r, httptest.NewRequest(http.MethodPost, "/api/"+version+"/canister/"+name+"/read_state", bytes.NewReader(body)))
			var a struct {
				Certificate []byte `cbor:"certificate"`
			}
			if err := wire.Decoder.Unmarshal(r.Body.Bytes(), &a); err != nil {
				t.Fatalf("%s: %s", err, r.Body)
			}
			c, err := wire.Verify(a.Certificate, n.RootKey(), id(name))
			if err != nil || time.Since(time.Unix(0, int64(c.Time))) > time.Minute || len(c.Data(id(name))) != 32 {
				t.Errorf("%s, %s: %v", version, name, err)
			}
			if _, err := wire.Verify(a.Certificate, stranger.RootKey(), id(name)); err == nil {
				t.Errorf("%s, %s: verified by another network's key", version, name)
			}
			if _, err := wire.Verify(a.Certificate, n.RootKey(), id(icpnode.ICP)); (err == nil) != (name == icpnode.ICP) {
				t.Errorf("%s: the subnet of %s speaks for ICP's ledger: %v", version, name, err)
			}
		}
	}
}
