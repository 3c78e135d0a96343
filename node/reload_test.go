package node

import (
	"bytes"
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/coffer-network/coffer/internal/background"
	"github.com/coffer-network/coffer/node/config"
	"github.com/coffer-network/coffer/node/datadir/datadirtest"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// capturedLog is a log that is read while it is written.
type capturedLog struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (j *capturedLog) Write(b []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.b.Write(b)
}

func (j *capturedLog) String() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.b.String()
}

// A running node applies all of a changed file or none of it: endpoints, limits, price sources and log level.
func TestReload(t *testing.T) {
	g, keys := testGenesis(testStart)
	dir := datadirtest.Dir(t, keys[0], "p")
	if err := SaveGenesis(dir, g); err != nil {
		t.Fatal(err)
	}
	if err := testConfig(dir).Save(); err != nil {
		t.Fatal(err)
	}
	written, err := os.ReadFile(filepath.Join(dir, "node.toml"))
	if err != nil {
		t.Fatal(err)
	}
	cfg, err := config.Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	var log capturedLog
	n, err := Open(cfg, g, []byte("p"), cfg.NewLog(&log, false))
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	defer func() {
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
		if err := n.Close(); err != nil {
			t.Error(err)
		}
	}()

	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, "node.toml"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var asked atomic.Int32
	prices := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { asked.Add(1); w.WriteHeader(http.StatusNotFound) }))
	defer prices.Close()
	btc, _ := n.chain("btc")
	eth, _ := n.chain("eth")

	const limit = "\n[[limit]]\nasset = \"btc\"\nsingle = \"5\"\n"
	good := strings.ReplaceAll(string(written), "http://127.0.0.1:1/", prices.URL+"/") + limit
	for what, tc := range map[string]struct{ text, says string }{
		"a key that nobody knows":  {"colour = 'red'\n" + good, "colour"},
		"a wrong limit":            {good + "[[limit]]\nasset = \"gold\"\nday = \"1\"\n", "gold"},
		"a chain without endpoint": {strings.Replace(good, "btc", "bct", 1), "no endpoint is configured for chain btc"},
		"a restart":                {"raft_millis = 2000\nproxies = [\"127.0.0.1\"]\n" + strings.Replace(good, "raft_millis = 0\n", "", 1), "changing proxies, raft_millis requires a restart"},
	} {
		write(tc.text)
		if r, err := Reload(ctx, dir); err == nil || !strings.Contains(err.Error(), tc.says) {
			t.Errorf("taken: %s: %+v, %v", what, r, err)
		}
		if now := n.settings.Config(); len(now.Limits) != 0 || now.Prices[0] != cfg.Prices[0] {
			t.Errorf("%s: something of a wrong file was taken: %+v", what, now)
		}
	}

	workertest.Await(t, "the node to run", func() bool { return strings.Contains(log.String(), "node started") })
	write("log_level = \"debug\"\n" + strings.Replace(good, "url = 'http://127.0.0.1:1'", "url = 'http://127.0.0.1:2'", 1))
	r, err := Reload(ctx, dir)
	if err != nil || !slices.Equal(r.Changed, []string{"chain", "prices", "limit", "log_level"}) || len(r.Endpoints) != 2 || r.Endpoints[0].Error == "" {
		t.Fatalf("%+v, %v", r, err)
	}
	now := n.settings.Config()
	if btc2, _ := n.chain("btc"); len(now.Limits) != 1 || now.Limits[0].Single != "5" || btc2 == btc {
		t.Errorf("not taken: %+v", now)
	}
	if eth2, _ := n.chain("eth"); eth2 != eth {
		t.Error("an endpoint that stayed is followed anew")
	}
	if !n.log.Enabled(ctx, slog.LevelDebug) {
		t.Error("the log's level stayed")
	}
	workertest.Await(t, "the node asks the new server for prices", func() bool { return asked.Load() > 0 })

	// A reload by signal logs its outcome.
	hup := make(chan os.Signal, 1)
	stopReloading := background.Go(t, func(ctx context.Context) { n.ReloadAt(ctx, hup) })
	defer stopReloading()
	write(good)
	hup <- syscall.SIGHUP
	workertest.Await(t, "the signal", func() bool { return !n.log.Enabled(ctx, slog.LevelDebug) })
}

// The node takes its name from the genesis, which must not look like a change of node.toml.
func TestReloadWorksAfterARewind(t *testing.T) {
	g, keys := plantest.Genesis(plantest.Start)
	dir := datadirtest.Dir(t, keys[0], "p")
	file := testConfig(dir)
	noError(t, SaveGenesis(dir, g), file.Save())
	cfg, err := config.Load(dir)
	noError(t, err)
	n, err := Open(cfg, g, []byte("p"), quietLog)
	noError(t, err)
	for _, level := range []string{"warn", "error"} {
		n, err = n.reopen(g, quietLog)
		noError(t, err)
		file.LogLevel = level
		noError(t, file.Save())
		if r, err := n.settings.Reload(t.Context()); err != nil || !slices.Equal(r.Changed, []string{"log_level"}) {
			t.Errorf("changed: %q, error: %v", r.Changed, err)
		}
	}
	noError(t, n.Close())
}
