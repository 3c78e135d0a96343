package node

import (
	"regexp"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/node/internal/metrics"
	"github.com/coffer-network/coffer/node/internal/signing"
	"github.com/coffer-network/coffer/tss"
	"github.com/prometheus/client_golang/prometheus"
)

// Every counter whose increase an alert rule uses exists before its first event, with the labels that the rule
// selects.
func TestCountersExistBeforeTheirFirstEvent(t *testing.T) {
	r := prometheus.NewRegistry()
	m := metrics.New(r, signing.Checks...)
	metrics.WatchConsensus(r, func() consensus.Status { return consensus.Status{} })
	metrics.WatchChildren(r, func() tss.Stats { return tss.Stats{} })
	m.Begin([]string{"btc", "eth"}, []string{"sign"})
	m.BeginVenue("kraken")
	m.BeginPeer("node-2")
	got, err := r.Gather()
	if err != nil {
		t.Fatal(err)
	}
	series := map[string]string{}
	for _, f := range got {
		for _, s := range f.Metric {
			series[f.GetName()] += s.String() + "\n"
		}
	}
	always := map[string]bool{} // computed at each scrape
	ch := make(chan *prometheus.Desc)
	go func() { defer close(ch); collector{}.Describe(ch) }()
	for d := range ch {
		always[fqName.FindStringSubmatch(d.String())[1]] = true
	}
	rules := regexp.MustCompile(`increase\((\w+)(?:\{(\w+)=~?"([^"]+)"\})?\[`).FindAllStringSubmatch(operatorFile(t, "alerts.yml"), -1)
	if len(rules) < 10 {
		t.Fatalf("%d rules take an increase: the test looks at the wrong place", len(rules))
	}
	for _, x := range rules {
		if always[x[1]] {
			continue
		}
		if series[x[1]] == "" {
			t.Errorf("%s: no series before the first event", x[1])
		}
		for _, value := range strings.Split(x[3], "|") {
			if !strings.Contains(series[x[1]], `"`+value+`"`) && value != "" {
				t.Errorf("%s: none with %s=%q", x[1], x[2], value)
			}
		}
	}
}
