package guardian

import (
	"testing"
	"time"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// busy runs the cluster with a request, an extra state root and a page every two seconds.
func (c *servedCluster) busy(w plantest.Wallet, seconds int) {
	c.t.Helper()
	for range seconds / 2 {
		if c.State.Time()%15 < 2 {
			c.round()
		}
		c.Ask(w, address.Command{Action: address.ActionCancel})
		c.Tick(2_000)
		c.publish()
	}
}

// toMinute advances ledger time to the next regular state root.
func (c *servedCluster) toMinute() {
	c.t.Helper()
	c.Tick(60_000 - c.State.Millis%60_000)
	c.round()
	c.publish()
}

func TestGuardiansShareRootsUnderAStreamOfRequests(t *testing.T) {
	c := newServedCluster(t)
	early, w, _ := c.funded()
	late := c.guardian()
	c.advances(late)
	c.toMinute()
	looks := func() (first, second Report) {
		c.busy(w, 14)
		first = c.look(early)
		c.busy(w, 30)
		second = c.look(late)
		c.busy(w, 16)
		return first, second
	}
	for range 2 {
		root := c.State.Root
		if first, second := looks(); first.Root != root || second.Root != root || first.Alarm+first.Waiting+second.Alarm+second.Waiting != "" {
			t.Fatalf("expected the snapshot %s in both reports:\n%+v\n%+v", root, first, second)
		}
	}

	for _, g := range []*Guardian{early, late} {
		g.audit.dispute(dispute{Height: c.State.RootHeight, Reason: "a test"})
	}
	first, second := looks()
	if first.NewestRoot != second.NewestRoot || first.NewestHeight == 0 {
		t.Fatalf("the guardians wait at heights %d and %d", first.NewestHeight, second.NewestHeight)
	}
	for _, g := range []*Guardian{early, late} {
		c.look(g)
		c.ok(c.reopen(g).Accept(t.Context(), first.NewestRoot))
		if r := c.look(g); r.Alarm != "" || r.Root != c.State.Root {
			t.Errorf("after accepting the common root: %+v", r)
		}
	}
}

func TestSnapshotAdvancesWithoutCertificatesOfRegularRoots(t *testing.T) {
	for name, hide := range map[string]func(*servedCluster){
		"no page names them": func(c *servedCluster) { c.mergesAllPages = true },
		"too few members sign them for a guardian that skips checks": func(c *servedCluster) {
			c.regularSigners = c.Keys[:3]
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newServedCluster(t)
			_, w, _ := c.funded()
			g := c.guardian(func(s *Settings) { s.Venues = nil })
			c.toMinute()
			c.advances(g)
			hide(c)
			c.log.EndPagesAtRoot(0)
			c.busy(w, 10)
			var r Report
			for range 4 {
				c.busy(w, 60)
				r = c.look(g)
			}
			if age := ledgerTime(c.State).Sub(r.Time); age > 2*time.Minute || r.Root == (ledger.Hash{}) {
				t.Errorf("the snapshot is %s old: %+v", age, r)
			}
		})
	}
}
