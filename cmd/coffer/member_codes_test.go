package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node"
)

// newNodeDir is a fast coffer node init without flags.
func newNodeDir(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if _, err := node.InitDrawn(dir, []byte("passphrase")); err != nil {
		t.Fatal(err)
	}
	if _, err := node.InitSettings(dir); err != nil {
		t.Fatal(err)
	}
	return dir
}

func memberCodeOf(t *testing.T, dir string, flags ...string) string {
	t.Helper()
	code, err := nodeCmd(t, append([]string{"code", "--dir", dir}, flags...)...)
	if err != nil {
		t.Fatal(err)
	}
	return code
}

func TestAddressSetsListenUnlessTheOperatorChoseIt(t *testing.T) {
	dir := newNodeDir(t)
	for _, step := range [][2]string{
		{"--operator Eve", "/ip4/127.0.0.1/tcp/7101"},
		{"--addr node.example.org", "/ip4/0.0.0.0/tcp/7101"},
		{"--addr node.example.org:9", "/ip4/0.0.0.0/tcp/9"},
		{"--listen 192.168.1.5", "/ip4/192.168.1.5/tcp/7101"},
		{"--addr 203.0.113.1", "/ip4/192.168.1.5/tcp/7101"},
	} {
		if code := memberCodeOf(t, dir, strings.Fields(step[0])...); code != memberCodeOf(t, dir) {
			t.Errorf("%s: the code was not stored", step[0])
		}
		if cfg, err := node.LoadConfig(dir); err != nil || cfg.Listen != step[1] {
			t.Errorf("%s: listen is %s, want %s (%v)", step[0], cfg.Listen, step[1], err)
		}
	}
}

// evmEndpoint returns the entry in node.toml for a server that reports only its chain ID and height.
func evmEndpoint(t *testing.T, chain string, id, height int) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var call struct {
			ID     int
			Method string
		}
		if err := json.NewDecoder(r.Body).Decode(&call); err != nil {
			t.Error(err)
		}
		fmt.Fprintf(w, `{"jsonrpc":"2.0","id":%d,"result":"%#x"}`, call.ID, map[string]int{"eth_chainId": id, "eth_blockNumber": height}[call.Method])
	}))
	t.Cleanup(server.Close)
	return fmt.Sprintf("[[chain]]\nname = '%s'\nurl = '%s/hunter2'\n", chain, server.URL)
}

func TestGenesisFromMemberCodes(t *testing.T) {
	const operator, hoodi = `O'Brien "\` + "\u00a0Ω", 560048
	var dirs, codes []string
	for i := range 7 {
		dirs = append(dirs, newNodeDir(t))
		codes = append(codes, memberCodeOf(t, dirs[i], "--operator", fmt.Sprint(operator, i), "--addr", fmt.Sprint("203.0.113.", i+1)))
	}
	others := evmEndpoint(t, "base", 84532, 77) + evmEndpoint(t, "sol", 0, 0)
	good := evmEndpoint(t, "eth", hoodi, 900) + evmEndpoint(t, "eth", hoodi, 500) + evmEndpoint(t, "eth", hoodi, 700)
	create := func(ethereum string, codes ...string) (string, error) {
		writeFile(t, filepath.Join(dirs[0], "node.toml"), ethereum+others)
		return genesisCmd(t, append([]string{"--networks", "hoodi,base-sepolia,solana-devnet", "--dir", dirs[0]}, codes...)...)
	}
	for n, want := range map[int][2]int{3: {2, 0}, 4: {3, 1}, 5: {4, 1}, 7: {5, 2}} {
		text, err := create(good, codes[:n]...)
		if err != nil {
			t.Fatal(err)
		}
		g, err := made(t, text)
		if err != nil {
			t.Fatal(err)
		}
		second := func(m ledger.Member) bool {
			return m.Name == "node-2" && m.Operator == operator+"1" && m.Addr == "/ip4/203.0.113.2/tcp/7101"
		}
		if e := g.Epoch; e.N() != n || [2]int{e.M, e.F} != want || !slices.ContainsFunc(e.Members, second) || g.Chains[0].Start != 77 || g.Chains[1].Start != 500 {
			t.Errorf("%d members: %+v on %+v", n, e, g.Chains)
		}
	}
	for want, tc := range map[string]struct {
		ethereum string
		codes    []string
	}{
		"but found 2":                     {good, codes[:2]},
		"your own member code is missing": {good, codes[1:]},
		"codes 2 and 3 have no address":   {good, []string{codes[0], memberCodeOf(t, newNodeDir(t)), memberCodeOf(t, newNodeDir(t))}},
		"have the same Operator":          {good, []string{codes[0], codes[1], memberCodeOf(t, dirs[2], "--operator", operator+"0")}},
		"no endpoint is configured":       {"", codes},
		"has no blocks yet":               {evmEndpoint(t, "eth", hoodi, 0), codes},
		"cannot read the height":          {good + evmEndpoint(t, "eth", 1, 600), codes},
	} {
		text, err := create(tc.ethereum, tc.codes...)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") || text != "" {
			t.Errorf("got %v and %d bytes, want %q", err, len(text), want)
		}
	}
}

func TestGenesisSummaryShowsInterest(t *testing.T) {
	file := tempFile(t, "genesis.toml", filled(genesisOutput(t, "--networks", "sepolia")))
	const want = "interest usdt.eth: 2% a year at no utilization, 9% at 92%, 309% at full utilization; reserve factor 10%"
	if summary := genesisOutput(t, "--from", file, "--check"); !strings.Contains(summary, want) {
		t.Errorf("want %q in:\n%s", want, summary)
	}
}
