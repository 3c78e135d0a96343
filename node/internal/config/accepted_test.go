package config

import (
	"strings"
	"testing"

	"github.com/coffer-network/coffer/node/internal/datadir"
	"github.com/coffer-network/coffer/node/internal/datadir/datadirtest"
	"github.com/coffer-network/coffer/node/internal/policy"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// Backups hold the accepted text, so an edit must not become that before a reload, or if the reload fails.
func TestOnlyAReloadChangesTheAcceptedText(t *testing.T) {
	g, keys := plantest.Genesis(plantest.Start)
	c := testConfig(datadirtest.Dir(t, keys[0], "p"))
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(datadir.SaveGenesis(c.Dir, g))
	must(c.Save())
	c, err := Load(c.Dir)
	must(err)
	n, err := NewLive(c, g, Users{Member: workertest.At(nil), LimitDisk: func(DiskLimits) {}})
	must(err)
	holds := func(s string) bool {
		text, _ := n.Accepted()
		return strings.Contains(string(text), s)
	}
	for amount, valid := range map[string]bool{"123456": true, "plenty": false} {
		c.Limits = []policy.Limit{{Asset: "btc", Single: amount}}
		must(c.Save())
		early := holds(amount)
		if _, err := n.Reload(t.Context()); early || (err == nil) != valid || holds(amount) != valid || !holds("[[chain]]") {
			t.Errorf("the limit %q is accepted before the reload: %v, and after it: %v (%v)", amount, early, holds(amount), err)
		}
	}
}
