package guardian

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/logarchive"
)

// mergingServer offers the same log, but ends no page at a regular root. A faulty member can do that, and so does
// a node that has just restarted.
func (c *servedCluster) mergingServer() string {
	honest := c.handler()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != logarchive.Path {
			honest.ServeHTTP(w, r)
			return
		}
		c.set(func() {
			c.log.EndPagesAtRoot(0)
			c.log.ServeHTTP(w, r)
			c.log.EndPagesAtRoot(c.archive.Rooting.Regular)
		})
	}))
	c.t.Cleanup(server.Close)
	return server.URL
}

func TestOneMergingServerDoesNotHideTheRegularRoot(t *testing.T) {
	c := newServedCluster(t)
	_, w, _ := c.funded()
	both := func(s *Settings) { s.Nodes = []string{c.url, c.mergingServer()} }
	early, late := c.guardian(both), c.guardian(both)
	c.toMinute()
	c.advances(early)
	c.advances(late)
	for _, g := range []*Guardian{early, late} {
		g.audit.dispute(dispute{Height: c.State.Height + 1, Reason: "a test"})
	}
	c.busy(w, 120)
	for round := range 3 {
		regular := c.State.Rooting.Regular
		c.busy(w, 14)
		first := c.look(early)
		c.busy(w, 30)
		second := c.look(late)
		if first.NewestHeight != regular || second.NewestHeight != regular {
			t.Errorf("round %d: the guardians print the heights %d and %d, and the minute's root has %d", round, first.NewestHeight, second.NewestHeight, regular)
		}
		if round == 2 {
			if err := late.Accept(t.Context(), first.NewestRoot); err != nil {
				t.Errorf("one guardian cannot accept the other's root: %v", err)
			}
		}
		c.busy(w, 136)
	}
}

// A stranger's requests can reach a multiple of RootInterval within each minute.
func TestGuardiansPrintTheMinutesRootInALongLog(t *testing.T) {
	c := newServedCluster(t)
	early, w, _ := c.funded()
	late := c.guardian()
	c.advances(late)
	c.toMinute()
	root := c.State.Root
	c.busy(w, 10)
	first := c.look(early)
	for c.State.RootHeight%ledger.RootInterval != 0 {
		c.Tick(1)
	}
	c.publish()
	c.busy(w, 10)
	if second := c.look(late); first.Root != root || second.Root != root {
		t.Errorf("within one minute, the guardians take the heights %d and %d", first.Height, second.Height)
	}
}
