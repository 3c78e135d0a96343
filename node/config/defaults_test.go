package config

import (
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/node/datadir/datadirtest"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

func TestEndpointsSuffice(t *testing.T) {
	const endpoints = "chain = [{name = 'btc', url = 'http://127.0.0.1:1'}, {name = 'eth', url = 'http://127.0.0.1:2'}]\n"
	g, _ := plantest.Genesis(plantest.Start)
	c, err := loadText(t, []byte(endpoints))
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Validate(g); err != nil || c.API != "127.0.0.1:7001" || c.Listen != "" {
		t.Errorf("api %q, listen %q: %v", c.API, c.Listen, err)
	}
	for _, choice := range []string{"venues = []", "prices = []", "prices = ['http://127.0.0.1:3/{asset}']"} {
		if c, err := loadText(t, []byte(endpoints+choice)); err != nil || len(c.Venues) > 0 {
			t.Errorf("%s: the node would contact %v (%v)", choice, c.Venues, err)
		}
	}
}

func TestPublicMemberOnLoopbackIsWarned(t *testing.T) {
	g, keys := plantest.Genesis(plantest.Start)
	for i := range g.Epoch.Members {
		g.Epoch.Members[i].Addr = "/dns/node.example.org/tcp/7101"
	}
	c := testConfig(datadirtest.Dir(t, keys[0], "p"))
	for listen, want := range map[string]bool{"": true, "/ip4/127.0.0.1/tcp/7101": true, "/ip4/0.0.0.0/tcp/7101": false} {
		c.Listen = listen
		notes, err := c.Check(g)
		if warned := slices.ContainsFunc(notes, func(n string) bool { return strings.Contains(n, "only local") }); err != nil || warned != want {
			t.Errorf("listen %q: %q, %v", listen, notes, err)
		}
	}
}
