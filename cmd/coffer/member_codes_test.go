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

	"github.com/btcsuite/btcd/chaincfg"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/datadir"
)

// newNodeDir quickly creates a node that has default settings and no member code.
func newNodeDir(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if _, err := node.InitDrawn(dir, []byte("passphrase")); err != nil {
		t.Fatal(err)
	}
	if _, err := config.Init(dir); err != nil {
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

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newFounders(t *testing.T, n int) (dirs, codes []string) {
	for i := range n {
		dirs = append(dirs, newNodeDir(t))
		codes = append(codes, memberCodeOf(t, dirs[i], "--operator", fmt.Sprint("op", i), "--addr", fmt.Sprint("127.0.0.1:", 27101+i)))
	}
	return dirs, codes
}

func TestAddressAndListenAreCorrectedSeparately(t *testing.T) {
	dir := newNodeDir(t) // Nothing is bound or dialed.
	for _, step := range []struct {
		flag, addr, listen string
		warns              bool
	}{
		{"--operator=Eve", "", "/ip4/127.0.0.1/tcp/7101", false},
		{"--addr=203.0.113.1", "/ip4/203.0.113.1/tcp/7101", "/ip4/127.0.0.1/tcp/7101", true},
		{"--listen=0.0.0.0", "/ip4/203.0.113.1/tcp/7101", "/ip4/0.0.0.0/tcp/7101", false},
		{"--addr=203.0.113.1:9", "/ip4/203.0.113.1/tcp/9", "/ip4/0.0.0.0/tcp/7101", true},
		{"--addr=", "", "/ip4/0.0.0.0/tcp/7101", false},
		{"--listen=127.0.0.1:9", "", "/ip4/127.0.0.1/tcp/9", false},
	} {
		out := must(combined(t.Context(), "node", "code", "--dir", dir, step.flag))
		stored, listen := memberCodeOf(t, dir, "--json"), must(config.Load(dir)).Listen
		if !strings.Contains(stored, `"addr":"`+step.addr+`"`) || listen != step.listen || strings.Contains(out, "Warning") != step.warns {
			t.Errorf("%s: listens on %s, stored %s, printed %s", step.flag, listen, stored, out)
		}
	}
}

// Directories of earlier releases have no stored member code.
func TestCodeOfAnExistingMember(t *testing.T) {
	dir, g := newNodeDir(t), testGenesis()
	saveGenesis(t, dir, g)
	if _, err := nodeCmd(t, "code", "--dir", dir); err == nil || !strings.Contains(err.Error(), "--operator") {
		t.Errorf("a node that is not in the genesis: %v", err)
	}
	g.Epoch.Members[0].ID, g.Epoch.Members[0].Operator = must(datadir.ReadIdentity(dir)), "Alice"
	saveGenesis(t, dir, g)
	if out := memberCodeOf(t, dir, "--json"); !strings.Contains(out, "Alice") {
		t.Errorf("want the operator from the genesis: %s", out)
	}
}

// evmEndpoint is an endpoint that is in sync, and reports only its chain ID and height.
func evmEndpoint(t *testing.T, chain string, id, height int) string {
	return fixedEndpoint(t, chain, map[string]any{"eth_chainId": fmt.Sprintf("%#x", id), "eth_blockNumber": fmt.Sprintf("%#x", height), "eth_syncing": false})
}

// fixedEndpoint returns the entry in node.toml for a server with one result for each JSON-RPC method.
func fixedEndpoint(t *testing.T, chain string, results map[string]any) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var call struct {
			ID     any
			Method string
		}
		if err := json.NewDecoder(r.Body).Decode(&call); err != nil {
			t.Error(err)
		}
		_ = json.NewEncoder(w).Encode(map[string]any{"jsonrpc": "2.0", "id": call.ID, "result": results[call.Method]})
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
		"codes 2 and 3 have no address":   {good, []string{codes[0], memberCodeOf(t, newNodeDir(t), "--operator", "Eve"), memberCodeOf(t, newNodeDir(t), "--operator", "Eve")}},
		"have the same Operator":          {good, []string{codes[0], codes[1], memberCodeOf(t, dirs[2], "--operator", operator+"0")}},
		"no endpoint is configured":       {"", codes},
		"is still syncing":                {good + fixedEndpoint(t, "eth", map[string]any{"eth_chainId": "0x88bb0", "eth_blockNumber": "0x9", "eth_syncing": struct{}{}}), codes},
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
	const want = "interest usdt.eth: 2% a year at no utilization, 9% at 92%, 36% at full utilization; reserve factor 10%"
	if summary := genesisOutput(t, "--from", file, "--check"); !strings.Contains(summary, want) {
		t.Errorf("want %q in:\n%s", want, summary)
	}
}

func TestSyncingBitcoinEndpointGivesNoStart(t *testing.T) {
	dirs, codes := newFounders(t, 4)
	for _, tc := range []struct {
		challenge                string
		headers                  int
		initialDownload, refused bool
	}{
		{"", 101, false, false}, {"", 100, true, true}, {"", 900, false, true},
		{"51", 100, true, false}, {"51", 900, true, true},
	} {
		writeFile(t, filepath.Join(dirs[0], "node.toml"), fixedEndpoint(t, "btc", map[string]any{
			"getblockhash": chaincfg.SigNetParams.GenesisHash.String(), "getbestblockhash": strings.Repeat("ab", 32),
			"getblockheader":    map[string]any{"height": 100},
			"getblockchaininfo": map[string]any{"initialblockdownload": tc.initialDownload, "blocks": 100, "headers": tc.headers, "signet_challenge": tc.challenge},
		}))
		_, err := genesisCmd(t, append([]string{"--networks", "signet", "--signet-challenge", tc.challenge, "--dir", dirs[0]}, codes...)...)
		if (err != nil) != tc.refused || err != nil && !strings.Contains(err.Error(), "is still syncing") {
			t.Errorf("%+v: %v", tc, err)
		}
	}
}

func TestGenesisWarnsANodeThatIsNotAMember(t *testing.T) {
	dirs, codes := newFounders(t, 5)
	writeFile(t, filepath.Join(dirs[0], "node.toml"), evmEndpoint(t, "eth", 11155111, 900))
	file := tempFile(t, "genesis.toml", genesisOutput(t, append([]string{"--networks", "sepolia", "--dir", dirs[0]}, codes[:4]...)...))
	for i, dir := range dirs {
		_, stderr, err := capture(t.Context(), "node", "genesis", "--from", file, "--dir", dir)
		if err != nil || strings.Contains(stderr, "is not a member") != (i == 4) {
			t.Errorf("node %d: %v\n%s", i+1, err, stderr)
		}
	}
}

func TestMemberWithoutAddressIsNotWarned(t *testing.T) {
	dirs, codes := newFounders(t, 3)
	dir := newNodeDir(t)
	settings := "prices = ['http://127.0.0.1:1/{asset}', 'http://127.0.0.2:1/{asset}', 'http://127.0.0.3:1/{asset}']\nlisten = '/ip4/127.0.0.1/tcp/7101'\n" + evmEndpoint(t, "eth", 11155111, 900)
	writeFile(t, filepath.Join(dirs[0], "node.toml"), settings)
	writeFile(t, filepath.Join(dir, "node.toml"), settings)
	g := must(made(t, genesisOutput(t, append([]string{"--networks", "sepolia", "--dir", dirs[0], memberCodeOf(t, dir, "--operator", "Eve")}, codes...)...)))
	for _, note := range must(must(config.Load(dir)).Check(g)) { // Check causes no traffic.
		if strings.Contains(note, "forwarded") {
			t.Error(note)
		}
	}
}

func TestEverySizeGivesAValidGenesis(t *testing.T) {
	dirs, codes := newFounders(t, ledger.MaxMembers)
	writeFile(t, filepath.Join(dirs[0], "node.toml"), "venues = []\n"+evmEndpoint(t, "eth", 11155111, 900))
	for n := 3; n <= len(codes); n++ {
		if _, err := made(t, genesisOutput(t, append([]string{"--networks", "sepolia", "--dir", dirs[0]}, codes[:n]...)...)); err != nil {
			t.Errorf("%d members: %v", n, err)
		}
	}
}
