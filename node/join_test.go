package node

import (
	"cmp"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/datadir"
	"github.com/coffer-network/coffer/node/datadir/datadirtest"
	"github.com/coffer-network/coffer/tss/keystore"
)

func joinOptions(dir string, g ledger.Genesis) JoinOptions {
	return JoinOptions{
		Dir: dir, Passphrase: []byte(testPassphrase), Genesis: ledger.Marshal(g), Name: "eve", Listen: "/ip4/127.0.0.1/tcp/5", API: "127.0.0.1:6",
		Peers: []ledger.Member{{ID: g.Epoch.Members[0].ID, Addr: "/dns/localhost/tcp/1"}}, Checkpoints: []string{"7:" + strings.Repeat("ab", 32)},
	}
}

func TestJoinWritesValidSettings(t *testing.T) {
	g, _ := testGenesis(testStart)
	minimal := filepath.Join(t.TempDir(), "endpoints.toml")
	noError(t, os.WriteFile(minimal, []byte("chain = [{name = 'btc', url = 'http://127.0.0.1:1'}, {name = 'eth', url = 'http://127.0.0.1:2'}]"), 0o600))
	for model, bitcoin := range map[string]string{"": "http://127.0.0.1:3", minimal: "http://127.0.0.1:1"} {
		o := joinOptions(t.TempDir(), g)
		o.Model = model
		created, err := InitDrawn(o.Dir, o.Passphrase)
		noError(t, err)
		mistyped := o
		mistyped.Passphrase = []byte("mistyped")
		if _, _, err := Join(mistyped); !errors.Is(err, keystore.ErrPassphrase) {
			t.Errorf("with a wrong passphrase: %v", err)
		}
		if id, _, err := Join(o); err != nil || id != created {
			t.Fatalf("joined as %s, want %s: %v", id, created, err)
		}
		c, err := config.Load(o.Dir)
		for i := range c.Chains { // The operator enters only the missing URLs.
			c.Chains[i].URL = cmp.Or(c.Chains[i].URL, "http://127.0.0.1:3")
		}
		noError(t, err, c.Validate(g))
		if c.Name != o.Name || c.Listen != o.Listen || c.API != o.API || c.Chains[0].URL != bitcoin ||
			c.Peers[o.Peers[0].ID.String()] != o.Peers[0].Addr || len(c.Checkpoints) != 1 || c.Checkpoints[0].Height != 7 {
			t.Errorf("settings: %+v", c)
		}
	}
}

func TestGenesisOfAMemberIsNeverReplaced(t *testing.T) {
	g, keys := testGenesis(testStart)
	other := g
	other.Millis++
	dir := datadirtest.Dir(t, keys[0], testPassphrase)
	file := filepath.Join(dir, datadir.GenesisFile)
	refused := func(cause string) {
		t.Helper()
		before, _ := os.ReadFile(file)
		if err := SaveGenesis(dir, other); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("got %v, want %q", err, cause)
		}
		if _, _, err := Join(joinOptions(dir, other)); err == nil {
			t.Errorf("%s: the node joined another cluster", cause)
		}
		if after, _ := os.ReadFile(file); string(after) != string(before) {
			t.Fatalf("%s: the genesis was replaced", cause)
		}
	}
	noError(t, SaveGenesis(dir, other), SaveGenesis(dir, g)) // A mistake can be corrected at first.

	n, err := Open(testConfig(dir), g, []byte(testPassphrase), slog.New(slog.DiscardHandler))
	noError(t, err)
	refused("is running")
	share := keystore.KeyShare{ID: keystore.ShareID{Key: "test", Epoch: 1}, Curve: "test", M: 3, Pub: []byte{1}, Secret: []byte{1}}
	noError(t, n.keys.StageKeyShare(share), n.Close())
	refused("holds key shares")
	noError(t, SaveGenesis(dir, g), os.WriteFile(file, []byte("noise"), 0o600))
	refused("is damaged")

	noError(t, os.Remove(file))
	if _, _, err := Join(joinOptions(dir, other)); err == nil {
		t.Error("a node with key shares and no genesis joined another cluster")
	}
	noError(t, SaveGenesis(dir, other)) // A lost file can be recreated, even from a wrong draft.
	if err := SaveGenesis(dir, g); err == nil || !strings.Contains(err.Error(), "copy that file") || strings.Contains(err.Error(), other.ClusterName()) {
		t.Errorf("want a remedy, and no claim about the owner of the key shares: %v", err)
	}
	noError(t, os.Remove(file), SaveGenesis(dir, g))
}

func TestMemberIDsAreFixedOnceTheNodeHasRun(t *testing.T) {
	g, keys := testGenesis(testStart)
	for i := range g.Epoch.Members {
		g.Epoch.Members[i].Addr = ""
	}
	other := g
	other.Epoch.Members = slices.Clone(g.Epoch.Members)
	other.Epoch.Members[1].ID[31]++
	dir := datadirtest.Dir(t, keys[0], testPassphrase)
	noError(t, SaveGenesis(dir, other), SaveGenesis(dir, g))
	n, err := Open(testConfig(dir), g, []byte(testPassphrase), slog.New(slog.DiscardHandler))
	noError(t, err)
	noError(t, n.Close())
	if err := SaveGenesis(dir, other); err == nil || !strings.Contains(err.Error(), "other member IDs") {
		t.Errorf("with another member ID: %v", err)
	}
	g.Epoch.Members[1].Operator = "corrected"
	noError(t, SaveGenesis(dir, g))
}
