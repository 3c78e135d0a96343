package node

import (
	"slices"
	"testing"

	"github.com/coffer-network/coffer/node/internal/datadir/datadirtest"
)

// The node takes its name from the genesis, which must not look like a change of node.toml.
func TestReloadWorksAfterARewind(t *testing.T) {
	g, keys := testGenesis(testStart)
	dir := datadirtest.Dir(t, keys[0], "p")
	file := testConfig(dir)
	noError(t, SaveGenesis(dir, g), file.Save())
	cfg, err := LoadConfig(dir)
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
