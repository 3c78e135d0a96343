package config

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/datadir/datadirtest"
	"github.com/coffer-network/coffer/node/internal/adapters"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/node/policy"
	"github.com/pelletier/go-toml/v2"
)

// A saved configuration loads again, and only its owner can read it. An unknown key is an error that names the key.
func TestConfigFile(t *testing.T) {
	dir := t.TempDir()
	if _, err := Load(dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("without a file: %v", err)
	}
	c := testConfig(dir)
	if err := c.Save(); err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(filepath.Join(dir, "node.toml"))
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("mode %v, %v: it may hold a password", info.Mode(), err)
	}
	got, err := Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	if got.Dir != dir || got.API != c.API || got.FeeEvery != c.FeeEvery || len(got.Chains) != 2 || got.Chains[0] != c.Chains[0] || len(got.Prices) != 3 {
		t.Errorf("read back %+v", got)
	}
	text, err := os.ReadFile(filepath.Join(dir, "node.toml"))
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(text), "backup_to") { // an operator who adds the table would then have it twice
		t.Errorf("a setting that is none is written:\n%s", text)
	}
	for name, tc := range map[string]struct{ text, names string }{
		"an unknown key":            {"colour = \"red\"\n" + string(text), "colour"},
		"an unknown key of a chain": {string(text) + "\n[[chain]]\nname = \"btc\"\nurls = \"x\"\n", "urls"},
		"the data directory":        {"Dir = \"/tmp\"\n" + string(text), "Dir"},
		"a misspelt key":            {strings.Replace(string(text), "fee_every", "fee_evry", 1), "fee_evry"},
		"no duration":               {strings.Replace(string(text), "5s", "often", 1), "(fee_every): expected a duration"},
		"a negative duration":       {strings.Replace(string(text), "5s", "-5s", 1), "negative"},
		"another type":              {strings.Replace(string(text), "api = ", "api = 7 # ", 1), "(api): expected text"},
		"no TOML":                   {"{}", ""},
		"a doubled key":             {string(text) + "\napi = \"127.0.0.1:1\"\n", ""},
	} {
		if err := os.WriteFile(filepath.Join(dir, "node.toml"), []byte(tc.text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Load(dir); err == nil || !strings.Contains(err.Error(), tc.names) || !strings.Contains(err.Error(), "node.toml") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestConfigValidate(t *testing.T) {
	g, _ := plantest.Genesis(plantest.Start)
	if err := testConfig("").Validate(g); err != nil {
		t.Fatal(err)
	}
	for name, spoil := range map[string]func(*Config){
		"a chain without endpoint":     func(c *Config) { c.Chains = c.Chains[:1] },
		"an endpoint that is none":     func(c *Config) { c.Chains[0].URL = "localhost" },
		"no endpoint":                  func(c *Config) { c.Chains[0].URL = "" },
		"two venues":                   func(c *Config) { c.Prices = c.Prices[:2] },
		"a venue named twice":          func(c *Config) { c.Venues = []string{"kraken", "kraken"} },
		"a price server named twice":   func(c *Config) { c.Prices = append(c.Prices, c.Prices[0]) },
		"an unknown venue":             func(c *Config) { c.Venues = []string{"mtgox"} },
		"a price server in the clear":  func(c *Config) { c.Prices = append(c.Prices, "http://example.org/{asset}") },
		"a price server by name":       func(c *Config) { c.Prices = append(c.Prices, "http://localhost/{asset}") },
		"no API listener":              func(c *Config) { c.API = "" },
		"an API listener without port": func(c *Config) { c.API = "127.0.0.1" },
		"operators from anywhere":      func(c *Config) { c.Operator = "0.0.0.0:9000" },
		"operators by another name":    func(c *Config) { c.Operator = "localhost.example.org:9000" },
		"another protocol for Bitcoin": func(c *Config) { c.Chains[0].URL = "tcp://127.0.0.1:1" },
		"a cookie beside a password":   func(c *Config) { c.Chains[0].Cookie = "/c" },
		"a cookie for Ethereum":        func(c *Config) { c.Chains[1].Cookie = "/c" },
		"a proxy by name":              func(c *Config) { c.Proxies = []string{"localhost"} },
		"operators without port":       func(c *Config) { c.Operator = "127.0.0.1" },
	} {
		c := testConfig("")
		if spoil(&c); c.Validate(g) == nil {
			t.Errorf("%s: accepted", name)
		}
	}
	c := testConfig("")
	c.Prices, c.Venues = nil, []string{"coinbase", "kraken", "bitstamp"}
	if err := c.Validate(g); err != nil {
		t.Errorf("three public venues: %v", err)
	}
	usdc := g
	usdc.Assets = append(slices.Clone(g.Assets), ledger.AssetParam{ID: "usdc.eth", Symbol: "USDC"})
	if err := c.Validate(usdc); err == nil || !strings.Contains(err.Error(), "usdc.eth") || !strings.Contains(err.Error(), "gemini") {
		t.Errorf("an asset that two of three venues list: %v", err)
	}
	c.Venues = example().Venues
	for _, symbol := range []string{"ICP", "LTC", "SOL", "USDC"} {
		usdc.Assets = append(usdc.Assets, ledger.AssetParam{ID: symbol, Symbol: symbol})
	}
	if err := c.Validate(usdc); err != nil {
		t.Errorf("the venues of a new node: %v", err)
	}
	c = testConfig("")
	c.Operator = "127.0.0.1:9000"
	if err := c.Validate(g); err != nil {
		t.Errorf("operators on loopback: %v", err)
	}
}

// Each chain node receives the operator's credentials, however they were configured.
func TestCredentials(t *testing.T) {
	g, keys := plantest.Genesis(plantest.Start)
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

// Shown reveals no secret, in whichever setting it is.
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

// A chain that appears twice in node.toml has two endpoints. Each has its own credentials, and is identified by its
// host and port.
func TestTwoEndpointsInTheFile(t *testing.T) {
	g, keys := plantest.Genesis(plantest.Start)
	c := testConfig(datadirtest.Dir(t, keys[0], "p"))
	c.Chains = append(c.Chains, ChainConfig{Name: ledger.Ethereum, URL: "http://127.0.0.1:2/hunter2", User: "u", Password: "hunter2"})
	if err := c.Save(); err != nil {
		t.Fatal(err)
	}
	c, err := Load(c.Dir)
	if err != nil {
		t.Fatal(err)
	}
	all, err := OpenChains(c, g)
	if err != nil {
		t.Fatal(err)
	}
	if len(adapters.Each(all[ledger.Ethereum])) != 2 {
		t.Errorf("Ethereum is %T", all[ledger.Ethereum])
	}
	if len(adapters.Each(all[ledger.Bitcoin])) != 1 {
		t.Error("Bitcoin has one")
	}
	told, err := c.Reach(t.Context(), g)
	if err != nil || len(told) != 3 || told[1].URL != "http://127.0.0.1:1" || told[2] != (Reached{Chain: ledger.Ethereum, URL: "http://127.0.0.1:2", Error: "the chain node is unreachable"}) {
		t.Errorf("%+v, %v", told, err)
	}
}

func TestBackupToIsChecked(t *testing.T) {
	secret, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	public := secret.Recipient().String()
	for want, b := range map[string]BackupTarget{
		"":                    {},
		"absolute path":       {Folder: "backups", Recipients: []string{public}},
		"recipients is empty": {Folder: "/backups"},
		"absolute directory":  {Journal: "journal"},
		"credentials":         {Journal: "https://key:SECRET@s3.example.org/bucket"},
		"begin with":          {Folder: "/backups", Recipients: []string{public, secret.String()}},
	} {
		err := b.validate()
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) || strings.Contains(errors.Join(err, errors.New("")).Error(), "SECRET") {
			t.Errorf("want %q: %v", want, err)
		}
	}
	if err := (BackupTarget{Folder: "/backups", Recipients: []string{public}}).validate(); err != nil {
		t.Error(err)
	}
}

func TestLimitsAndScreeningAreChecked(t *testing.T) {
	c := plantest.Running(t)
	for text, cfg := range map[string]Config{
		"not listed":          {Limits: []policy.Limit{{Asset: "doge", Hour: "1"}}},
		"set at least one of": {Limits: []policy.Limit{{Asset: "btc"}}},
		`"one"`:               {Limits: []policy.Limit{{Asset: "btc", Hour: "one"}}},
		"a loopback address":  {Screen: "http://screen.example.org"},
		"http or https":       {Screen: "ftp://127.0.0.1"},
	} {
		if err := cfg.validatePolicy(c.State.Listing); err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("%+v: %v", cfg, err)
		}
	}
}

func testConfig(dir string) Config {
	return Config{
		Dir: dir, Listen: "/ip4/127.0.0.1/tcp/0", API: "127.0.0.1:0",
		Chains:   []ChainConfig{{Name: ledger.Bitcoin, URL: "http://127.0.0.1:1", User: "u", Password: "p"}, {Name: ledger.Ethereum, URL: "http://127.0.0.1:1"}},
		Prices:   []string{"http://127.0.0.1:1/a/{asset}", "http://127.0.0.1:1/b/{asset}", "http://127.0.0.1:1/c/{asset}"},
		FeeEvery: Duration(5 * time.Second),
	}
}

func TestDiskLimits(t *testing.T) {
	for _, l := range []DiskLimits{{}, {LowMiB: 1, FullMiB: 1}, {LowMiB: 100}, {LogMiB: 16}, {SyncP99: Duration(10 * time.Second)}} {
		if err := l.validate(); err != nil {
			t.Errorf("%+v: %v", l, err)
		}
	}
	for _, l := range []DiskLimits{{LowMiB: -1}, {FullMiB: -1}, {LowMiB: 10, FullMiB: 11}, {FullMiB: 4096}, {LowMiB: MiB + 1}, {LogMiB: 15}, {LogMiB: MiB + 1}, {SyncP99: 1}, {SyncP99: Duration(11 * time.Second)}} {
		g, _ := plantest.Genesis(plantest.Start)
		c := testConfig("")
		if c.Disk = l; c.Validate(g) == nil {
			t.Errorf("%+v: accepted", l)
		}
	}
	dir := t.TempDir()
	c := testConfig(dir)
	c.Disk = DiskLimits{LowMiB: 2, FullMiB: 1, SyncP99: Duration(5 * time.Second)}
	if err := c.Save(); err != nil {
		t.Fatal(err)
	}
	if got, err := Load(dir); err != nil || got.Disk != c.Disk || !strings.Contains(got.Disk.String(), "2 MiB") {
		t.Errorf("read back %+v, %v", got.Disk, err)
	}
}

func TestLogSettings(t *testing.T) {
	c := Config{LogFormat: "json", LogLevel: "warn"}
	var b bytes.Buffer
	l := c.NewLog(&b, false)
	l.Info("quiet")
	l.Warn("loud", slog.Int("n", 1))
	if !strings.HasPrefix(b.String(), "{") || strings.Contains(b.String(), "quiet") || !strings.Contains(b.String(), `"msg":"loud","n":1`) {
		t.Errorf("%s", b.String())
	}
	if c := (Config{}); !c.NewLog(&b, true).Enabled(t.Context(), slog.LevelDebug) || c.Level != nil {
		t.Error("debug is not for the whole life")
	}
	for _, c := range []Config{{LogFormat: "xml"}, {LogLevel: "loud"}} {
		if c.validateLog() == nil {
			t.Errorf("%+v is taken", c)
		}
	}
}
