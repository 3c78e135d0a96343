package node

import (
	"crypto/ed25519"
	"encoding/hex"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/datadir/datadirtest"
	"github.com/coffer-network/coffer/tss/keystore"
)

const testPassphrase = "correct horse battery staple"

func testConfig(dir string) config.Config {
	return config.Config{
		Dir: dir, Listen: "/ip4/127.0.0.1/tcp/0", API: "127.0.0.1:0",
		Chains:   []config.ChainConfig{{Name: ledger.Bitcoin, URL: "http://127.0.0.1:1", User: "u", Password: "p"}, {Name: ledger.Ethereum, URL: "http://127.0.0.1:1"}},
		Prices:   []string{"http://127.0.0.1:1/a/{asset}", "http://127.0.0.1:1/b/{asset}", "http://127.0.0.1:1/c/{asset}"},
		FeeEvery: config.Duration(5 * time.Second),
	}
}

// A node that cannot open what it must not lose says why, and leaves nothing
// behind: no port, no half-open store.
func TestOpenRefusals(t *testing.T) {
	g, keys := testGenesis(testStart)
	quiet := slog.New(slog.DiscardHandler)
	write := func(t *testing.T, path string, change func([]byte) []byte) {
		t.Helper()
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, change(b), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for name, tc := range map[string]struct {
		spoil      func(t *testing.T, dir string, c *config.Config)
		passphrase string
		is         error
		says       string
	}{
		"a wrong passphrase": {passphrase: "wrong", is: keystore.ErrPassphrase},
		"no passphrase":      {passphrase: "none", is: keystore.ErrPassphrase},
		"a key file cut short": {spoil: func(t *testing.T, dir string, _ *config.Config) {
			write(t, filepath.Join(dir, "keystore", "keystore.key"), func(b []byte) []byte { return b[:len(b)/2] })
		}, is: keystore.ErrCorrupt},
		"a key file of noise": {spoil: func(t *testing.T, dir string, _ *config.Config) {
			write(t, filepath.Join(dir, "keystore", "keystore.key"), func(b []byte) []byte { return []byte("noise") })
		}, is: keystore.ErrCorrupt},
		"a flipped bit in the wrapped key": {spoil: func(t *testing.T, dir string, _ *config.Config) {
			write(t, filepath.Join(dir, "keystore", "keystore.key"), func(b []byte) []byte { b[len(b)-1] ^= 1; return b })
		}, is: keystore.ErrPassphrase},
		"records that rotted": {spoil: func(t *testing.T, dir string, _ *config.Config) {
			rotted := 0
			for _, pattern := range []string{"*.mem", "*.sst", "*.vlog"} {
				files, _ := filepath.Glob(filepath.Join(dir, "keystore", "db", pattern))
				for _, f := range files {
					write(t, f, func(b []byte) []byte {
						// The record is sealed: any change within its body shows.
						if i := strings.Index(string(b), datadir.IdentityName); i >= 0 {
							b[i+len(datadir.IdentityName)+40] ^= 1
							rotted++
						}
						return b
					})
				}
			}
			if rotted == 0 {
				t.Fatal("the record was not found: the test proves nothing")
			}
		}, says: "identity"},
		"permissions too wide": {spoil: func(t *testing.T, dir string, _ *config.Config) {
			if err := os.Chmod(filepath.Join(dir, "keystore"), 0o755); err != nil {
				t.Fatal(err)
			}
		}, is: keystore.ErrMode},
		"no identity": {spoil: func(t *testing.T, dir string, _ *config.Config) {
			if err := os.Remove(filepath.Join(dir, datadir.IdentityFile)); err != nil {
				t.Fatal(err)
			}
		}, is: os.ErrNotExist, says: "coffer node init"},
		"an identity that is none": {spoil: func(t *testing.T, dir string, _ *config.Config) {
			write(t, filepath.Join(dir, datadir.IdentityFile), func([]byte) []byte { return []byte("hello") })
		}, says: "does not contain a member id"},
		"another node's identity file": {spoil: func(t *testing.T, dir string, _ *config.Config) {
			write(t, filepath.Join(dir, datadir.IdentityFile), func([]byte) []byte { return []byte(idOf(keys[1]).String()) })
		}, is: keystore.ErrPassphrase}, // the file key is bound to the node
		"an endpoint missing": {spoil: func(_ *testing.T, _ string, c *config.Config) { c.Chains = nil }, says: "no endpoint is configured for chain"},
		"a chain nobody knows": {spoil: func(_ *testing.T, _ string, c *config.Config) {
			c.Chains = append(c.Chains, config.ChainConfig{Name: "doge", URL: "http://127.0.0.1:1"})
		}, says: `"doge"`},
		"a peer address that is none": {spoil: func(_ *testing.T, _ string, c *config.Config) { c.Listen = "here" }, says: "listen"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := datadirtest.Dir(t, keys[0], testPassphrase)
			c := testConfig(dir)
			if tc.spoil != nil {
				tc.spoil(t, dir, &c)
			}
			pass := testPassphrase
			switch tc.passphrase {
			case "none":
				pass = ""
			case "wrong":
				pass = "not the one it was made with"
			}
			n, err := Open(c, g, []byte(pass), quiet)
			if err == nil {
				n.Close()
				t.Fatal("opened")
			}
			if tc.is != nil && !errors.Is(err, tc.is) {
				t.Errorf("%v, want %v", err, tc.is)
			}
			if !strings.Contains(err.Error(), tc.says) {
				t.Errorf("%v, want it to say %q", err, tc.says)
			}
			if strings.Contains(err.Error(), hex.EncodeToString(keys[0].Seed())) || pass != "" && strings.Contains(err.Error(), pass) {
				t.Errorf("the error holds a secret: %v", err)
			}
		})
	}
	t.Run("no seat in the genesis", func(t *testing.T) {
		key := ed25519.NewKeyFromSeed(seedOf("stranger", 0))
		dir := datadirtest.Dir(t, key, testPassphrase)
		if n, err := Open(testConfig(dir), g, []byte(testPassphrase), quiet); err == nil || !strings.Contains(err.Error(), "is not a member in the genesis") {
			if n != nil {
				n.Close()
			}
			t.Errorf("a stranger: %v", err)
		}
	})
	t.Run("a port in use", func(t *testing.T) {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		c := testConfig(datadirtest.Dir(t, keys[0], testPassphrase))
		c.API = l.Addr().String()
		if _, err := Open(c, g, []byte(testPassphrase), quiet); err == nil || !strings.Contains(err.Error(), c.API) || !strings.Contains(err.Error(), "choose another") {
			t.Errorf("a port in use: %v", err)
		}
	})
}

// An identity is made once: a second Init would lose KeyShares and promises.
func TestInitRefusesASecondTime(t *testing.T) {
	dir := datadirtest.Dir(t, ed25519.NewKeyFromSeed(seedOf("member", 0)), testPassphrase)
	if _, err := Init(dir, []byte("again")); err == nil {
		t.Error("made a second identity")
	}
}

func TestGenesisFile(t *testing.T) {
	dir := t.TempDir()
	if _, err := datadir.LoadGenesis(dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("without a file: %v", err)
	}
	g, _ := testGenesis(testStart)
	if err := SaveGenesis(dir, g); err != nil {
		t.Fatal(err)
	}
	got, err := datadir.LoadGenesis(dir)
	if err != nil || got.Hash() != g.Hash() {
		t.Fatalf("read back %v", err)
	}
	file := filepath.Join(dir, datadir.GenesisFile)
	good, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	bad := g
	bad.Epoch.M = 1
	for name, b := range map[string][]byte{
		"nothing": nil, "noise": []byte("noise"), "a trailing byte": append(good[:len(good):len(good)], 0), "cut short": good[:len(good)-1],
		"valid bytes of an invalid genesis": ledger.Marshal(bad),
	} {
		if err := os.WriteFile(file, b, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := datadir.LoadGenesis(dir); err == nil || !strings.Contains(err.Error(), "genesis") {
			t.Errorf("%s: %v", name, err)
		}
	}
	if err := SaveGenesis(dir, bad); err == nil {
		t.Error("saved an invalid genesis")
	}
}

// What Open refuses, the check refuses before it, and the other way round.
func TestCheckSaysWhatTheStartSays(t *testing.T) {
	g, keys := testGenesis(testStart)
	dir := datadirtest.Dir(t, keys[0], "p")
	stranger := datadirtest.Dir(t, ed25519.NewKeyFromSeed(seedOf("stranger", 0)), "p")
	for name, spoil := range map[string]func(*config.Config, *ledger.Genesis){
		"nothing":                       func(*config.Config, *ledger.Genesis) {},
		"a listen address that is none": func(c *config.Config, _ *ledger.Genesis) { c.Listen = "127.0.0.1:7105" },
		"a port beyond the last":        func(c *config.Config, _ *ledger.Genesis) { c.API = "127.0.0.1:99999" },
		"a web socket for Ethereum":     func(c *config.Config, _ *ledger.Genesis) { c.Chains[1].URL = "ws://127.0.0.1:1" },
		"a web socket for Bitcoin":      func(c *config.Config, _ *ledger.Genesis) { c.Chains[0].URL = "ws://127.0.0.1:1" },
		"a network nobody knows": func(_ *config.Config, g *ledger.Genesis) {
			g.Chains[0].CAIP2 = "bip122:00000000000000000000000000000001"
		},
		"a chain id in another spelling": func(_ *config.Config, g *ledger.Genesis) { g.Chains[1].CAIP2 = "eip155:0x539" },
		"an identity without a seat":     func(c *config.Config, _ *ledger.Genesis) { c.Dir = stranger },
	} {
		c, of := testConfig(dir), g
		of.Chains = slices.Clone(g.Chains)
		spoil(&c, &of)
		_, checked := c.Check(of)
		n, started := Open(c, of, []byte("p"), quietLog)
		if started == nil {
			started = n.Close()
		}
		if (checked == nil) != (started == nil) || (checked == nil) != (name == "nothing") {
			t.Errorf("%s: the check says %v, the start %v", name, checked, started)
		}
	}
	c := testConfig(dir)
	c.Listen, c.MetricsToken = "/ip4/127.0.0.1/tcp/7999", filepath.Join(dir, "none")
	if notes, err := c.Check(g); err != nil || len(notes) != 2 || !strings.Contains(notes[0], "metrics_token_file") || !strings.Contains(notes[1], "4101") {
		t.Errorf("another port than the genesis names, and no token: %q, %v", notes, err)
	}
}
