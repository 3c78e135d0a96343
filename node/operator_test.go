package node

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/consensus"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/journal"
	"github.com/coffer-network/coffer/node/internal/metrics"
	"github.com/coffer-network/coffer/node/internal/signing"
	"github.com/coffer-network/coffer/tss"
	"github.com/prometheus/client_golang/prometheus"
)

// catcher remembers what is registered.
type catcher struct {
	prometheus.Registerer
	all []prometheus.Collector
}

func (c *catcher) MustRegister(cs ...prometheus.Collector) {
	c.all = append(c.all, cs...)
	c.Registerer.MustRegister(cs...)
}

var fqName = regexp.MustCompile(`fqName: "([a-z_]+)".* variableLabels: {([a-z,]*)}`) // a description with its labels

// registered returns the collectors of a node. TestMetricsReferenceIsComplete compares them with those of a real one.
func registered() []prometheus.Collector {
	r := &catcher{Registerer: prometheus.NewRegistry()}
	metrics.New(r, signing.Checks...)
	metrics.WatchProcess(r, Version, "commit", ledger.NewestRules)
	metrics.WatchConsensus(r, func() consensus.Status { return consensus.Status{} })
	metrics.WatchChildren(r, func() tss.Stats { return tss.Stats{} })
	new(signing.LateFailures).Register(r)
	journal.NewWriter(journal.Config{Metrics: r})
	newVerifier(1, r).close()
	return append(r.all, collector{})
}

// exported are Coffer's own metrics that a node registers: names and their labels.
func exported() map[string][]string {
	names := map[string][]string{}
	for name, m := range describe(registered()...) {
		names[name] = m.labels
	}
	return names
}

func operatorFile(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("..", "cmd", "coffer", "operator", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// Every alert has its section in the runbook, and the runbook has no section for any other alert.
func TestAlertsAndRunbook(t *testing.T) {
	rules, runbook := operatorFile(t, "alerts.yml"), operatorFile(t, "../../../docs/runbook.md")
	var alerts, headings []string
	for _, m := range regexp.MustCompile(`(?m)^ *- alert: (\w+)$`).FindAllStringSubmatch(rules, -1) {
		alerts = append(alerts, m[1])
	}
	for _, m := range regexp.MustCompile(`(?m)^## (\w+)$`).FindAllStringSubmatch(runbook, -1) {
		headings = append(headings, m[1])
	}
	if n := strings.Count(rules, "expr:"); len(alerts) < 20 || len(alerts) != n {
		t.Errorf("%d alerts with %d expressions", len(alerts), n)
	}
	slices.Sort(alerts)
	slices.Sort(headings)
	if alerts = slices.Compact(alerts); !slices.Equal(alerts, headings) { // An alert can have a rule for each severity.
		t.Errorf("alerts %v\nrunbook %v", alerts, headings)
	}
	for _, check := range regexp.MustCompile(`check=~?"([a-z|]+)"`).FindAllStringSubmatch(rules, -1) {
		for _, c := range strings.Split(check[1], "|") {
			if !slices.Contains(signing.Checks, c) {
				t.Errorf("no check %q", c)
			}
		}
	}
	unit := operatorFile(t, "coffer.service")
	for _, want := range []string{"LoadCredentialEncrypted=coffer-passphrase:", "RestartPreventExitStatus=3", "NoNewPrivileges=yes", "LimitCORE=0"} {
		if !strings.Contains(unit, want) {
			t.Errorf("the unit lacks %s", want)
		}
	}
}

var (
	metricName = regexp.MustCompile(`coffer_[a-z_]+`)
	alertParts = regexp.MustCompile(`(?s)^\n\*\*Symptom\.\*\* (.+)\n\n\*\*Cause\.\*\* .+\n\n\*\*Steps\.\*\*\n\n(1\. .+)\n\n\*\*Resolved when\*\* .+`)
	stepNumber = regexp.MustCompile(`(?m)^(\d+)\. `)
	summary    = regexp.MustCompile(`(?m)^ +annotations:\n +summary: "[A-Z](?:[^."]|\.\w)+\."$`)
)

// Every alert has a one-sentence summary. Its section in the runbook gives a symptom that names
// the metrics of the rule, a cause, consecutively numbered steps, and the sign that it is over.
func TestEveryAlertIsExplained(t *testing.T) {
	runbook := operatorFile(t, "../../../docs/runbook.md")
	rules := strings.Split(operatorFile(t, "alerts.yml"), "- alert: ")[1:]
	if len(rules) < 20 {
		t.Fatalf("found only %d alerts", len(rules))
	}
	for _, rule := range rules {
		name, _, _ := strings.Cut(rule, "\n")
		if !summary.MatchString(rule) {
			t.Errorf("%s: the rule has no one-sentence summary", name)
		}
		_, section, _ := strings.Cut(runbook, "\n## "+name+"\n")
		section, _, _ = strings.Cut(section, "\n#")
		parts := alertParts.FindStringSubmatch(section)
		if parts == nil {
			t.Errorf("%s: want Symptom, Cause, numbered Steps and Resolved when, in this order", name)
			continue
		}
		for _, metric := range metricName.FindAllString(rule, -1) {
			if !strings.Contains(parts[1], "`"+metric+"`") {
				t.Errorf("%s: the symptom does not name %s", name, metric)
			}
		}
		for i, step := range stepNumber.FindAllStringSubmatch(parts[2], -1) {
			if step[1] != strconv.Itoa(i+1) {
				t.Errorf("%s: step %d has the number %s", name, i+1, step[1])
			}
		}
	}
}

// The runbook refers only to metrics that a node exports.
func TestRunbookMetricsExist(t *testing.T) {
	names := exported()
	for _, name := range metricName.FindAllString(operatorFile(t, "../../../docs/runbook.md"), -1) {
		if _, ok := names[name]; !ok {
			t.Errorf("the runbook names %s, which the node does not export", name)
		}
	}
}

// The gauges of a ledger: what is open, what it waits for, what is halted.
func TestLedgerGauges(t *testing.T) {
	c, b := paying(t)
	c.Tick(7_000)
	read := func() map[string]float64 {
		got := map[string]float64{}
		ofLedger(c.s, func(d *prometheus.Desc, v float64, labels ...string) {
			got[fqName.FindStringSubmatch(d.String())[1]+" "+strings.Join(labels, " ")] = v
		})
		return got
	}
	got := read()
	for name, want := range map[string]float64{
		"coffer_outflows_open PLANNED btc": 1, "coffer_outflow_oldest_seconds PLANNED btc": 8, "coffer_epoch ": 1, "coffer_halted hold": 0,
		"coffer_paused ": 0,
	} {
		if v, ok := got[name]; !ok || v != want {
			t.Errorf("%s is %v (%v), want %v", name, v, ok, want)
		}
	}
	c.Some(3, ledger.KindSpent, ledger.SpentFact{Batch: b.ID, Foreign: true, Height: 213, Block: "x"})
	if got = read(); got["coffer_halted hold"] != 1 {
		t.Errorf("after a contradiction: %v", got)
	}
}

// The gauges of a committee that changes: under way, past its deadline, waiting
// for another vote. Seen failing with every dropped epoch counted, those that a
// vote dropped too ("dropped 2, want 0").
func TestCommitteeGauges(t *testing.T) {
	c := running(t)
	refresh := func(text string) {
		t.Helper()
		p := ledger.Proposal{Kind: ledger.ProposeRefresh, Text: text, Seats: &ledger.Seats{Row: c.s.Epoch().Row()}}
		c.Say(0, ledger.KindVote, ledger.Vote{Hash: p.Hash(), Yes: true, Proposal: &p})
		c.Say(1, ledger.KindVote, ledger.Vote{Hash: p.Hash(), Yes: true})
		c.Say(2, ledger.KindVote, ledger.Vote{Hash: p.Hash(), Yes: true})
	}
	check := func(when string, want map[string]float64) {
		t.Helper()
		got := map[string]float64{}
		ofCommittee(c.s, func(d *prometheus.Desc, v float64, labels ...string) {
			got[strings.TrimPrefix(fqName.FindStringSubmatch(d.String())[1], "coffer_")+strings.Join(labels, " ")] = v
		})
		for name, v := range want {
			if got[name] != v {
				t.Errorf("%s: %s %v, want %v", when, name, got[name], v)
			}
		}
		if _, ok := got["reshare_left_seconds"]; ok != (c.s.Next != nil) {
			t.Errorf("%s: time left is shown: %v", when, ok)
		}
	}
	check("quiet", map[string]float64{"reshare_try": 0, "epoch_dropped": 0, "change_waiting_seconds": 0, "changes_waitingrefresh": 0})
	refresh("first")
	check("decided", map[string]float64{"changes_waitingrefresh": 1, "reshare_try": 0})
	c.Tick(20_000)
	check("under way", map[string]float64{"changes_waitingrefresh": 0, "reshare_try": 1, "reshare_not_ready": 4, "reshare_left_seconds": 1790})
	abort := ledger.Proposal{Kind: ledger.ProposeAbort, Text: "no", Seats: &ledger.Seats{Epoch: 2}}
	c.Say(0, ledger.KindVote, ledger.Vote{Hash: abort.Hash(), Yes: true, Proposal: &abort})
	c.Say(1, ledger.KindVote, ledger.Vote{Hash: abort.Hash(), Yes: true})
	c.Say(2, ledger.KindVote, ledger.Vote{Hash: abort.Hash(), Yes: true})
	check("aborted", map[string]float64{"reshare_try": 0, "epoch_dropped": 0})
	refresh("second")
	c.Tick(30 * 60_000)
	c.Tick(30_000)
	check("past its tries or deadline", map[string]float64{"reshare_try": 0, "epoch_dropped": 3})
}
