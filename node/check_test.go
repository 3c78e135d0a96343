package node

import (
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pelletier/go-toml/v2"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/adapters"
	"github.com/coffer-network/coffer/node/internal/datadir/datadirtest"
)

// What Open refuses, the check refuses before it, and the other way round.
func TestCheckSaysWhatTheStartSays(t *testing.T) {
	g, keys := testGenesis(testStart)
	dir := datadirtest.Dir(t, keys[0], "p")
	stranger := datadirtest.Dir(t, ed25519.NewKeyFromSeed(seedOf("stranger", 0)), "p")
	for name, spoil := range map[string]func(*Config, *ledger.Genesis){
		"nothing":                        func(*Config, *ledger.Genesis) {},
		"a listen address that is none":  func(c *Config, _ *ledger.Genesis) { c.Listen = "127.0.0.1:7105" },
		"a port beyond the last":         func(c *Config, _ *ledger.Genesis) { c.API = "127.0.0.1:99999" },
		"a web socket for Ethereum":      func(c *Config, _ *ledger.Genesis) { c.Chains[1].URL = "ws://127.0.0.1:1" },
		"a web socket for Bitcoin":       func(c *Config, _ *ledger.Genesis) { c.Chains[0].URL = "ws://127.0.0.1:1" },
		"a network nobody knows":         func(_ *Config, g *ledger.Genesis) { g.Chains[0].CAIP2 = "bip122:00000000000000000000000000000001" },
		"a chain id in another spelling": func(_ *Config, g *ledger.Genesis) { g.Chains[1].CAIP2 = "eip155:0x539" },
		"an identity without a seat":     func(c *Config, _ *ledger.Genesis) { c.Dir = stranger },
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

// A node of each chain is asked with the credentials that the operator gave, however he
// did.
func TestCredentials(t *testing.T) {
	g, keys := testGenesis(testStart)
	cookie := filepath.Join(t.TempDir(), ".cookie")
	if err := os.WriteFile(cookie, []byte("us:p@ss/1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user, password, ok := r.BasicAuth(); !ok || user != "us" || password != "p@ss/1" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		var q struct {
			ID     json.RawMessage
			Method string
		}
		if err := json.NewDecoder(r.Body).Decode(&q); err != nil {
			t.Error(err)
		}
		answer := map[string]string{"eth_chainId": "0x539", "getblockhash": "0f9188f13cb7b2c71f2a335e3a4fc328bf5beb436012afca590b1a11466e2206"}[q.Method]
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"jsonrpc":"2.0","id":%s,"result":%q}`, q.ID, answer)
	}))
	defer srv.Close()
	inURL := strings.Replace(srv.URL, "http://", "http://us:p%40ss%2F1@", 1)
	ask := func(btc, eth ChainConfig) []Reached {
		t.Helper()
		c := testConfig(datadirtest.Dir(t, keys[0], "p"))
		btc.Name, eth.Name = ledger.Bitcoin, ledger.Ethereum
		c.Chains = []ChainConfig{btc, eth}
		got, err := c.Reach(t.Context(), g)
		if err != nil {
			t.Fatal(err)
		}
		return got
	}
	for name, x := range map[string][2]ChainConfig{
		"fields":          {{URL: srv.URL, User: "us", Password: "p@ss/1"}, {URL: srv.URL, User: "us", Password: "p@ss/1"}},
		"in the URL":      {{URL: inURL}, {URL: inURL}},
		"Core's own file": {{URL: srv.URL, Cookie: cookie}, {URL: inURL}},
	} {
		for _, r := range ask(x[0], x[1]) {
			if r.Error != "" {
				t.Errorf("%s: %s: %s", name, r.Chain, r.Error)
			}
		}
	}
	g.Chains[1].CAIP2 = "eip155:11155111"
	if got := ask(ChainConfig{URL: inURL}, ChainConfig{URL: inURL})[1].Error; got != "the chain node is on eip155:1337, but the genesis requires sepolia" {
		t.Errorf("a node of another network: %q", got)
	}
	for _, r := range ask(ChainConfig{URL: srv.URL, User: "us", Password: "no"}, ChainConfig{URL: srv.URL}) {
		if r.Error != "the chain node rejected the user name or password" {
			t.Errorf("wrong credentials: %s: %q", r.Chain, r.Error)
		}
	}
	gone := httptest.NewServer(http.NotFoundHandler())
	gone.Close()
	for _, r := range ask(ChainConfig{URL: gone.URL}, ChainConfig{URL: gone.URL}) {
		if r.Error != "the chain node is unreachable" {
			t.Errorf("nobody there: %s: %q", r.Chain, r.Error)
		}
	}
}

// Nothing that opens anything is shown, wherever it stands.
func TestShownHidesSecrets(t *testing.T) {
	c := testConfig("")
	c.Chains[0] = ChainConfig{Name: ledger.Bitcoin, URL: "http://rpc:hunter2@10.0.0.1:8332", User: "u", Password: "hunter2"}
	c.Chains[1].URL = "https://eth.example.org/v2/hunter2?hunter2"
	c.Prices[0] = "https://hunter2@prices.example.org/{asset}"
	c.Screen = "https://screen.example.org/hooks/hunter2"
	text, err := toml.Marshal(c.Shown())
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(text), "hunter2") {
		t.Errorf("shows a secret:\n%s", text)
	}
	for _, want := range []string{"http://10.0.0.1:8332", "https://eth.example.org", "https://prices.example.org"} {
		if !strings.Contains(string(text), want+"'") {
			t.Errorf("want %s in\n%s", want, text)
		}
	}
	if c.Chains[0].Password != "hunter2" || !strings.Contains(c.Chains[0].URL, "hunter2") {
		t.Error("what is shown was taken from what is used")
	}
	c.Chains[0].URL = "http://rpc:hunter2@[::1"
	if err := adapters.Endpoint(c.Chains[0]).Check(); err == nil || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("a URL that is none: %v", err)
	}
}

// A chain that stands twice in node.toml has two endpoints, each with its own credentials, and
// each is told apart by host and port.
func TestTwoEndpointsInTheFile(t *testing.T) {
	g, keys := testGenesis(testStart)
	c := testConfig(datadirtest.Dir(t, keys[0], "p"))
	c.Chains = append(c.Chains, ChainConfig{Name: ledger.Ethereum, URL: "http://127.0.0.1:2/hunter2", User: "u", Password: "hunter2"})
	if err := c.Save(); err != nil {
		t.Fatal(err)
	}
	c, err := LoadConfig(c.Dir)
	if err != nil {
		t.Fatal(err)
	}
	all, err := c.openChains(g)
	if err != nil {
		t.Fatal(err)
	}
	if two, ok := all[ledger.Ethereum].(*adapters.Endpoints); !ok || len(two.all) != 2 {
		t.Errorf("Ethereum is %T", all[ledger.Ethereum])
	}
	if _, several := all[ledger.Bitcoin].(*adapters.Endpoints); several {
		t.Error("Bitcoin has one")
	}
	told, err := c.Reach(t.Context(), g)
	if err != nil || len(told) != 3 || told[1].URL != "http://127.0.0.1:1" || told[2] != (Reached{Chain: ledger.Ethereum, URL: "http://127.0.0.1:2", Error: "the chain node is unreachable"}) {
		t.Errorf("%+v, %v", told, err)
	}
}
