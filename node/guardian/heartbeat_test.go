package guardian

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/client"
	"github.com/coffer-network/coffer/node/internal/upgrade"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
)

// acceptHeartbeats gives a guardian a server for heartbeats. The result relays those received, and counts them.
func (c *servedCluster) acceptHeartbeats(g *Guardian) (relay func() int) {
	posted := make(chan client.Heartbeat, 16)
	mux := http.NewServeMux()
	mux.Handle("/", c.handler())
	mux.HandleFunc("POST "+heartbeatPath, func(_ http.ResponseWriter, r *http.Request) {
		var b client.Heartbeat
		if err := json.NewDecoder(r.Body).Decode(&b); err != nil {
			c.t.Error(err)
		}
		posted <- b
	})
	server := httptest.NewServer(mux)
	c.t.Cleanup(server.Close)
	g.Nodes = []string{server.URL}
	return func() int {
		n := len(posted)
		for range n {
			b := <-posted
			h := ledger.Heartbeat{Guardian: b.Guardian, Watcher: b.Watcher, Delegation: b.Delegation[:], Millis: b.Millis, SnapshotMillis: b.SnapshotMillis, Signature: b.Signature[:]}
			c.ok(h.Root.UnmarshalText([]byte(b.Root)))
			c.Say(0, ledger.KindHeartbeat, h)
		}
		c.minute()
		return n
	}
}

// offlineGuardian returns a watcher without keys, and the directory with the key of the cluster's only guardian.
func offlineGuardian(t *testing.T, version uint64) (c *servedCluster, g *Guardian, keyDir string) {
	t.Helper()
	keyDir = t.TempDir()
	key, err := MakeKey(keyDir)
	if err != nil {
		t.Fatal(err)
	}
	c = newServedCluster(t, func(g *ledger.Genesis) {
		g.Version, g.Params.Guardians, g.Params.GuardianQuorum = version, []string{key}, 1
	})
	g, _, _ = c.funded()
	return c, g, keyDir
}

func TestHeartbeatsNeedOnlyTheWatcherKey(t *testing.T) {
	c, g, keyDir := offlineGuardian(t, ledger.NewestRules)
	warns := func(text string) {
		t.Helper()
		if r := c.look(g); r.Alarm != "" || !strings.Contains(r.Warning, text) {
			t.Fatalf("want only the warning %q: %+v", text, r)
		}
	}
	warns("copy watcher.key")
	c.ok(os.WriteFile(g.at(watcherFile), []byte("{}"), 0o600))
	warns("does not contain a watcher key")
	path, err := MakeWatcherKey(keyDir)
	c.ok(err)
	c.ok(os.Rename(path, g.at(watcherFile)))
	warns("no node has accepted the heartbeat")

	_, err = MakeKey(g.dir) // A key that nobody has appointed must not replace the copy.
	c.ok(err)
	relay := c.acceptHeartbeats(g)
	for i, want := range []int{1, 0, 1} {
		if i == 2 {
			for range 61 {
				c.minute()
			}
		}
		if r := c.look(g); relay() != want || !c.State.GuardiansWatching() {
			t.Fatalf("look %d: want %d heartbeats and a watching guardian: %+v", i, want, r)
		}
	}
}

func TestARestoredKeySendsHeartbeats(t *testing.T) {
	c, g, keyDir := offlineGuardian(t, ledger.NewestRules)
	relay := c.acceptHeartbeats(g)
	_, err := MakeKey(g.dir)
	c.ok(err)
	c.look(g)
	_, err = os.Stat(g.at(watcherFile))
	c.ok(err)
	c.ok(os.Rename(filepath.Join(keyDir, keyFile), g.at(keyFile)))
	if r := c.look(g); relay() != 1 || strings.Contains(r.Warning, "heartbeat") {
		t.Errorf("want one heartbeat: %+v", r)
	}
}

// The nodes keep the report only in memory, so a guardian repeats it at each look.
func TestHeartbeatsReportTheNewestProtocolVersion(t *testing.T) {
	c, g, keyDir := offlineGuardian(t, ledger.NewestRules-1)
	c.ok(os.Rename(filepath.Join(keyDir, keyFile), g.at(keyFile)))
	relay := c.acceptHeartbeats(g)
	if r := c.look(g); relay() != 1 {
		t.Fatalf("want one heartbeat: %+v", r)
	}

	node, err := upgrade.Open(upgrade.Config{Store: workertest.Notes{}, Clock: time.Now, Peer: func(ledger.MemberID) upgrade.Peer { return upgrade.Peer{} }})
	c.ok(err)
	mux := http.NewServeMux()
	mux.Handle("/", c.handler())
	mux.HandleFunc("POST "+heartbeatPath, func(_ http.ResponseWriter, r *http.Request) {
		var b client.Heartbeat
		if err := json.NewDecoder(r.Body).Decode(&b); err != nil {
			t.Error(err)
		}
		node.HearGuardian(c.State, ledger.Heartbeat{Guardian: b.Guardian, Watcher: b.Watcher, Delegation: b.Delegation[:], Millis: b.Millis}, r.Header.Get(upgrade.ReportHeader))
	})
	server := httptest.NewServer(mux)
	defer server.Close()
	g.Nodes = []string{server.URL}
	awaited := func() bool { return strings.Contains(strings.Join(node.Wait(c.State).Reasons, " "), "guardians") }
	before := awaited()
	if c.look(g); !before || awaited() {
		t.Errorf("the guardian was awaited: %v; after their look the node waits for %q", before, node.Wait(c.State).Reasons)
	}
}

func TestEscrowGuardiansSendHeartbeatsOnlyWhileCosigning(t *testing.T) {
	c := newEscrowCluster(t)
	for i, g := range c.cosigners {
		if i == 0 {
			g.cosigner = nil
		}
		relay := c.acceptHeartbeats(g)
		if r := c.look(g); relay() != min(i, 1) || c.State.EscrowGuardiansWatching() != (i == 2) {
			t.Errorf("guardian %d: %+v", i, r)
		}
	}
}

func TestEscrowGuardiansWhoCannotSignAreNotWatching(t *testing.T) {
	c := newEscrowCluster(t)
	c.lend()
	var r Report
	for _, g := range c.cosigners {
		relay := c.acceptHeartbeats(g)
		c.chain.setDown(true)
		r = c.look(g)
		c.chain.setDown(false)
		relay()
	}
	if c.State.EscrowGuardiansWatching() {
		t.Errorf("the escrow guardians count as watching, and each reports: %s", r.Alarm)
	}
}

// Guardians upgrade before the nodes do, so they watch a cluster that still operates under version 5.
func TestAGuardianWhoUpgradesFirstKeepsWatching(t *testing.T) {
	c, g, keyDir := offlineGuardian(t, ledger.GuardianHeartbeats.Since())
	c.ok(os.Rename(filepath.Join(keyDir, keyFile), g.at(keyFile)))
	relay := c.acceptHeartbeats(g)
	r := c.look(g)
	if n := relay(); !c.State.GuardiansWatching() {
		t.Errorf("the watcher has sent %d heartbeats and does not count as watching: %+v", n, r)
	}
}
