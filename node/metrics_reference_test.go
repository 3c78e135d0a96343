package node

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

var writeMetrics = flag.Bool("write", false, "regenerate docs/reference/metrics.md")

const (
	metricsPage    = "../docs/reference/metrics.md"
	metricsCommand = "go test ./node -run TestMetricsReference -write"
	metricsHead    = `# Metrics

<!-- This page is generated. To update it, run: ` + metricsCommand + ` -->

A node serves these metrics at ` + "`/metrics`" + ` on its [operators' listener](../operate/node.md#metrics-and-alerts). A metric with labels
can be absent until it has something to report. The [runbook](../runbook.md) explains the alerts that use them.

The node also serves the standard ` + "`go_*` and `process_*`" + ` metrics of Prometheus's Go client, which cover memory, processor time
and file descriptors. They do not include the child processes that run signing sessions.

| Name | Type | Labels | Description |
|---|---|---|---|
`
)

// standardMetrics are the metrics of the Go runtime and the process that the dashboard shows.
var standardMetrics = []string{"go_memstats_heap_inuse_bytes", "process_resident_memory_bytes", "process_cpu_seconds_total"}

type metricFamily struct {
	kind, help string
	labels     []string
}

var descParts = regexp.MustCompile(`^Desc\{fqName: "(coffer_\w+)", help: ("(?:[^"\\]|\\.)*"),.* constLabels: \{(.*)\}, variableLabels: \{(.*)\}\}$`)

// describe returns Coffer's own metrics in the collectors, including those without a sample. A description has no type,
// so counters are recognized by the suffix that Prometheus requires of them.
func describe(collectors ...prometheus.Collector) map[string]metricFamily {
	families := map[string]metricFamily{}
	for _, c := range collectors {
		ch := make(chan *prometheus.Desc)
		go func() { defer close(ch); c.Describe(ch) }()
		for d := range ch {
			m := descParts.FindStringSubmatch(d.String())
			if m == nil {
				continue
			}
			f := metricFamily{kind: "gauge", labels: append(labelName.FindAllString(m[4], -1), matcherLabels(m[3])...)}
			f.help, _ = strconv.Unquote(m[2]) // The pattern matches only quoted strings.
			switch c.(type) {
			case prometheus.Histogram, *prometheus.HistogramVec:
				f.kind = "histogram"
			}
			if strings.HasSuffix(m[1], "_total") {
				f.kind = "counter"
			}
			families[m[1]] = f
		}
	}
	return families
}

func TestMetricsReferenceIsCurrent(t *testing.T) {
	families, page := describe(registered()...), metricsHead
	for _, name := range slices.Sorted(maps.Keys(families)) {
		f := families[name]
		page += fmt.Sprintf("| `%s` | %s | %s | %s |\n", name, f.kind, labelName.ReplaceAllString(strings.Join(f.labels, ", "), "`$0`"), f.help)
	}
	if *writeMetrics {
		noError(t, os.WriteFile(metricsPage, []byte(page), 0o644))
	}
	if old, err := os.ReadFile(metricsPage); err != nil || string(old) != page {
		t.Errorf("docs/reference/metrics.md is out of date (%v): run %s", err, metricsCommand)
	}
}

// The reference has the metrics that a real node registers, with the types that the node serves.
func TestMetricsReferenceIsComplete(t *testing.T) {
	n, scraped := scrapeIsolatedNode(t)
	listed, actual := describe(registered()...), describe(n.reg)
	for name := range actual {
		if _, ok := listed[name]; !ok {
			t.Errorf("a node exports %s, so add its collector to the function registered", name)
		}
	}
	for name := range listed {
		if _, ok := actual[name]; !ok {
			t.Errorf("the reference lists %s, which a node does not export", name)
		}
	}
	for _, m := range regexp.MustCompile(`(?m)^# TYPE (coffer_\w+) (\w+)$`).FindAllStringSubmatch(scraped, -1) {
		if got := listed[m[1]].kind; got != m[2] {
			t.Errorf("%s is a %s, but the reference has the type %q", m[1], m[2], got)
		}
	}
}
