package main

import (
	"encoding/hex"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/config"
)

// joinCommand returns coffer node join for dir, against a server that serves only a genesis.
func joinCommand(t *testing.T, dir string) func(...string) (string, error) {
	g := testGenesis()
	saveGenesis(t, t.TempDir(), g)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/genesis" {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(client.GenesisFile{
			Genesis: hex.EncodeToString(ledger.Marshal(g)),
			Peers:   []client.Newcomer{{ID: g.Epoch.Members[0].ID.String(), Addr: "/ip4/127.0.0.1/tcp/27101"}},
		})
	}))
	t.Cleanup(server.Close)
	pass := filepath.Join(t.TempDir(), "pass")
	must(0, os.WriteFile(pass, []byte("passphrase"), 0o600))
	return func(flags ...string) (string, error) {
		return nodeCmd(t, append([]string{"join", "--dir", dir, "--from", server.URL, "--genesis", g.Hash().String(),
			"--name", "node-5", "--operator", "Eve", "--passphrase-file", pass}, flags...)...)
	}
}

func TestJoinKeepsOwnSettings(t *testing.T) {
	dir := newNodeDir(t)
	writeFile(t, filepath.Join(dir, "node.toml"), "venues = []\nlisten = '/ip4/127.0.0.2/tcp/7101'\napi = '127.0.0.1:8001'\noperator = '127.0.0.1:8201'\ncheckpoints = ['7:"+strings.Repeat("ab", 32)+"']\n")
	must(joinCommand(t, dir)("--addr", "203.0.113.1:17101"))
	c := must(config.Load(dir))
	if c.Listen != "/ip4/127.0.0.2/tcp/7101" || c.API != "127.0.0.1:8001" || c.Operator == "" || len(c.Checkpoints) != 1 {
		t.Errorf("listen %q, api %q, operator %q, %d checkpoints", c.Listen, c.API, c.Operator, len(c.Checkpoints))
	}
}

func TestJoinAfterInitShowsWhatToEnter(t *testing.T) {
	dir := newNodeDir(t)
	must(joinCommand(t, dir)("--addr", "127.0.0.1:27105"))
	text := string(must(os.ReadFile(filepath.Join(dir, "node.toml"))))
	for _, key := range []string{"backup_to", "cookie_file"} {
		if !strings.Contains(text, key) {
			t.Errorf("node.toml no longer shows %s", key)
		}
	}
}

func TestJoinFlagsOverrideOwnSettings(t *testing.T) {
	dir, head := newNodeDir(t), strings.Repeat("ab", 32)
	writeFile(t, filepath.Join(dir, "node.toml"), "api = '127.0.0.1:8001'\ncheckpoints = [\n'7:"+head+"', # old\n]\n")
	must(joinCommand(t, dir)("--addr", "127.0.0.1:27105", "--api", "127.0.0.1:7001", "--checkpoint", "8:"+head))
	c := must(config.Load(dir))
	if c.Name != "node-5" || c.Listen != "/ip4/127.0.0.1/tcp/27105" || c.API != "127.0.0.1:7001" || len(c.Peers) != 1 || c.Checkpoints[0].Height != 8 {
		t.Errorf("settings: %+v", c)
	}
}
