package node

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// queryable lists the series that Prometheus has for a node, with their labels other than job and
// instance.
func queryable() map[string][]string {
	metrics := exported()
	metrics["up"] = nil
	metrics["ALERTS"] = []string{"alertname", "alertstate", "severity"}
	for _, name := range standardMetrics {
		metrics[name] = nil
	}
	for _, name := range []string{"coffer_sign_seconds", "coffer_journal_wait_seconds"} {
		metrics[name+"_bucket"] = append([]string{"le"}, metrics[name]...)
		delete(metrics, name) // A histogram has no series under its bare name.
	}
	return metrics
}

var (
	queryLiteral  = regexp.MustCompile(`"[^"]*"|\[\w+\]|\b(?:and|or|unless)\b`)
	queryGrouping = regexp.MustCompile(`(?:\b(?:sum|count|min|max|avg) )?\b(by|without|on|ignoring) ?\(([^)]*)\)`)
	querySelector = regexp.MustCompile(`\b([A-Za-z_]\w*)(\(|\{[^}]*\})?`)
	queryMatcher  = regexp.MustCompile(`(\w+) *[=!]`)
	templateLabel = regexp.MustCompile(`\{\{ *(?:\$labels\.)?(\w+) *\}\}`)
	labelName     = regexp.MustCompile(`\w+`)
)

// captured returns the first group of each match.
func captured(r *regexp.Regexp, text string) (groups []string) {
	for _, m := range r.FindAllStringSubmatch(text, -1) {
		groups = append(groups, m[1])
	}
	return groups
}

func matcherLabels(matchers string) []string { return captured(queryMatcher, matchers) }

// unknownNames returns the metrics and labels that do not exist, in a PromQL query and in the
// template that describes its results. Every name that is not a function or a keyword counts as a
// metric, so syntax that this function does not know is reported too.
func unknownNames(metrics map[string][]string, query, template string) (unknown []string) {
	query = queryLiteral.ReplaceAllString(query, "")
	kept := captured(templateLabel, template) // Every metric of the query must have these labels.
	var dropped []string                      // At least one metric must have each of these.
	for _, m := range queryGrouping.FindAllStringSubmatch(query, -1) {
		if labels := labelName.FindAllString(m[2], -1); m[1] == "by" || m[1] == "on" {
			kept = append(kept, labels...)
		} else {
			dropped = append(dropped, labels...)
		}
	}
	var metricsSeen int
	for _, m := range querySelector.FindAllStringSubmatch(queryGrouping.ReplaceAllString(query, ""), -1) {
		if m[2] == "(" {
			continue
		}
		metricsSeen++
		labels, ok := metrics[m[1]]
		if !ok {
			unknown = append(unknown, m[1])
			continue
		}
		has := func(l string) bool { return l == "job" || l == "instance" || slices.Contains(labels, l) }
		for _, l := range slices.DeleteFunc(slices.Concat(matcherLabels(m[2]), kept), has) {
			unknown = append(unknown, m[1]+"."+l)
		}
		dropped = slices.DeleteFunc(dropped, has)
	}
	if metricsSeen == 0 {
		return []string{"(no metric)"}
	}
	return append(unknown, dropped...)
}

func TestUnknownNamesAreFound(t *testing.T) {
	metrics := queryable()
	for _, c := range []struct{ query, template, want string }{
		{`sum by (chain) (rate(coffer_broadcast_total{answer="a or b", instance="x"}[5m])) > 0.5`, "{{chain}}", ""},
		{`coffer_ready == 0 or cofer_paused`, "", "cofer_paused"},
		{`coffer_halted{cause!~"node"}`, "", "coffer_halted.cause"},
		{`max by (asset) (coffer_halted)`, "", "coffer_halted.asset"},
		{`coffer_coverage_bps < on(kind) coffer_epoch`, "", "coffer_epoch.kind"},
		{`coffer_float_ratio`, "{{ $labels.asset }}", "coffer_float_ratio.asset"},
		{`sum without (why, asset) (coffer_halted) or coffer_paused`, "", "asset"},
		{``, "", "(no metric)"},
	} {
		if got := strings.Join(unknownNames(metrics, c.query, c.template), " "); got != c.want {
			t.Errorf("%s: got %q, want %q", c.query, got, c.want)
		}
	}
}

func TestAlertsNameExistingMetrics(t *testing.T) {
	metrics := queryable()
	for _, r := range alertRules(t) {
		if unknown := unknownNames(metrics, r.Expr, r.Annotations["summary"]); unknown != nil {
			t.Errorf("%s names %v, which a node does not export", r.Alert, unknown)
		}
	}
}

// The dashboard's queries name existing metrics and labels, show only the selected node, and are
// valid PromQL.
func TestDashboardQueries(t *testing.T) {
	type panel struct {
		Type, Title string
		Targets     []struct{ Expr, LegendFormat string }
		Panels      []panel // A collapsed row contains its panels.
	}
	var dashboard struct {
		Panels []panel
		Links  []struct{ URL string }
	}
	if err := json.Unmarshal([]byte(operatorFile(t, "dashboard.json")), &dashboard); err != nil {
		t.Fatal(err)
	}
	if len(dashboard.Links) != 1 || dashboard.Links[0].URL != runbookURL {
		t.Errorf("the dashboard links to %v, want the runbook", dashboard.Links)
	}
	metrics := queryable()
	var rules []map[string]string
	for panels := dashboard.Panels; len(panels) > 0; {
		p := panels[0]
		panels = slices.Concat(panels[1:], p.Panels)
		if len(p.Targets) == 0 && p.Type != "row" {
			t.Errorf("%q has no query", p.Title)
		}
		for _, q := range p.Targets {
			if unknown := unknownNames(metrics, q.Expr, q.LegendFormat); unknown != nil {
				t.Errorf("%q names %v, which a node does not export", p.Title, unknown)
			}
			if strings.Count(q.Expr, `{instance="$instance"`) < max(1, strings.Count(q.Expr, "coffer_")) {
				t.Errorf("%q is not limited to the selected node: %s", p.Title, q.Expr)
			}
			rules = append(rules, map[string]string{"record": fmt.Sprint("query", len(rules)), "expr": q.Expr})
		}
	}
	if len(rules) < 20 {
		t.Fatalf("found only %d queries", len(rules))
	}
	t.Run("promtool", func(t *testing.T) {
		promtool(t, "", "check", "rules", yamlFile(t, map[string]any{"groups": []any{map[string]any{"name": "dashboard", "rules": rules}}}))
	})
}
