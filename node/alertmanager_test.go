package node

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"
)

// neverMuted are the alerts for theft, forks, solvency, keys and escrow deadlines, and those that replace all others.
var neverMuted = strings.Fields(`NodeDown NodeMissing Broken OutflowsHalted TransactionRefused LedgerBehindChain
	Forked StateUnproven PromiseContradicted Equivocation LeaderProved Insolvent SolvencyUnknown SolvencyDisputed
	WithdrawalsStopped PriceStale SnapshotFailed NodeSignsNothing LateSigningFailures SessionChildDied
	EscrowUnliquidated EscrowGuardiansSilent EscrowCollectionStuck EscrowNearExit`)

// ownCauses are the exceptions to neverMuted, with the label that the cause must share.
var ownCauses = map[string]string{
	"Insolvent mutes SolvencyUnknown": "asset", "ChainUnread mutes SolvencyUnknown": "chain", "DiskShort mutes SnapshotFailed": "instance",
}

// The inhibition rules name existing alerts, stay within one node, and leave the critical alerts alone.
func TestInhibitionRules(t *testing.T) {
	var config struct {
		Rules []struct {
			Source []string `yaml:"source_matchers"`
			Target []string `yaml:"target_matchers"`
			Equal  []string
		} `yaml:"inhibit_rules"`
	}
	noError(t, yaml.Unmarshal([]byte(operatorFile(t, "alertmanager.yml")), &config))
	if len(config.Rules) == 0 {
		t.Fatal("found no inhibition rules")
	}
	severities := map[string][]string{}
	for _, r := range alertRules(t) {
		severities[r.Alert] = append(severities[r.Alert], r.Labels["severity"])
	}
	for _, name := range neverMuted {
		if !slices.Equal(slices.Compact(severities[name]), []string{"page"}) {
			t.Errorf("%s must always page, but has the severities %v", name, severities[name])
		}
	}
	names := func(matchers []string) []string {
		m := regexp.MustCompile(`alertname (?:= (\w+)|=~ "([\w|]+)")$`).FindStringSubmatch(strings.Join(matchers, ","))
		if m == nil {
			t.Fatalf("%v must end with a list of alert names", matchers)
		}
		return strings.Split(m[1]+m[2], "|")
	}
	for _, r := range config.Rules {
		for _, label := range []string{"cluster", "node", "job", "instance"} {
			if !slices.Contains(r.Equal, label) {
				t.Errorf("%v mutes alerts with another %s", r.Source, label)
			}
		}
		for _, source := range names(r.Source) {
			if !slices.Contains(severities[source], "page") || !slices.Contains(r.Source, "severity = page") {
				t.Errorf("%s mutes other alerts, so it must exist and be matched only when it pages", source)
			}
			for _, target := range names(r.Target) {
				if severities[target] == nil {
					t.Errorf("%s mutes %s, which does not exist", source, target)
				}
				if slices.Contains(neverMuted, target) && !slices.Contains(r.Equal, ownCauses[source+" mutes "+target]) {
					t.Errorf("%s must not mute %s", source, target)
				}
			}
		}
	}
}

// Each incident's alerts pass through Alertmanager in the order in which the rules fire them. The alerts of earlier
// incidents stay active, on other nodes with the same address, and must mute nothing.
func TestIncidentsPage(t *testing.T) {
	am := startAlertmanager(t)
	for _, in := range incidents() {
		t.Run(in.name, func(t *testing.T) {
			for _, alerts := range in.alerts(t) {
				for _, labels := range alerts {
					labels["node"] = in.name
				}
				am.send(t, alerts)
			}
			pages, tickets := am.notified(in.name, "page"), am.notified(in.name, "ticket")
			if pages != in.pages || tickets != in.tickets {
				t.Errorf("got the pages %q and the tickets %q, want %q and %q", pages, tickets, in.pages, in.tickets)
			}
		})
	}
}

type alertLabels = map[string]string

// labeledAlert is an alert in Alertmanager's API and webhooks.
type labeledAlert struct {
	Labels alertLabels `json:"labels"`
	EndsAt time.Time   `json:"endsAt"`
}

type notification struct {
	Receiver, GroupKey string
	Alerts             []labeledAlert
}

// alertmanager is a running Alertmanager, and the webhook of both its receivers.
type alertmanager struct {
	url      string
	mu       sync.Mutex
	received []notification
}

// startAlertmanager runs the program that ALERTMANAGER names with the shipped configuration, or skips the test. It
// only adds the webhook, and shortens the waits.
func startAlertmanager(t *testing.T) *alertmanager {
	t.Helper()
	program := os.Getenv("ALERTMANAGER")
	if program == "" {
		t.Skip("ALERTMANAGER is not set: run .ci/alerts.sh")
	}
	am := &alertmanager{}
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var n notification
		if json.NewDecoder(r.Body).Decode(&n) == nil {
			am.mu.Lock()
			defer am.mu.Unlock()
			am.received = append(am.received, n)
		}
	}))
	t.Cleanup(hook.Close)
	type object = map[string]any
	var config object
	short := regexp.MustCompile(`(group_wait|group_interval): \w+`).ReplaceAllString(operatorFile(t, "alertmanager.yml"), "$1: 200ms")
	noError(t, yaml.Unmarshal([]byte(short), &config))
	for _, receiver := range config["receivers"].([]any) {
		receiver.(object)["webhook_configs"] = []object{{"url": hook.URL}}
	}
	cmd := exec.CommandContext(t.Context(), program, "--config.file="+yamlFile(t, config), "--storage.path="+t.TempDir(),
		"--web.listen-address=127.0.0.1:0", "--cluster.listen-address=")
	log, err := cmd.StderrPipe()
	noError(t, err)
	noError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // The end of the test's context has killed it.
	var said string
	for lines := bufio.NewScanner(log); lines.Scan(); said += lines.Text() + "\n" {
		if _, address, ok := strings.Cut(lines.Text(), `msg="Listening on" address=`); ok {
			am.url = "http://" + address + "/api/v2/alerts"
			go func() { _, _ = io.Copy(io.Discard, log) }()
			return am
		}
	}
	t.Fatalf("Alertmanager did not start:\n%s", said)
	return nil
}

func (am *alertmanager) call(t *testing.T, method, query string, body []byte) []byte {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, am.url+query, bytes.NewReader(body))
	noError(t, err)
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	noError(t, err)
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("status %d, %v: %s", resp.StatusCode, err, answer)
	}
	return answer
}

// send posts alerts, and waits until each has reached the webhook or is muted.
func (am *alertmanager) send(t *testing.T, alerts []alertLabels) {
	t.Helper()
	var posted []labeledAlert
	for _, labels := range alerts {
		posted = append(posted, labeledAlert{labels, time.Now().Add(time.Hour)})
	}
	body, err := json.Marshal(posted)
	noError(t, err)
	am.call(t, http.MethodPost, "", body)
	for deadline := time.Now().Add(time.Minute); len(alerts) > 0; time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%v are neither delivered nor muted", alerts)
		}
		var settled []labeledAlert
		noError(t, json.Unmarshal(am.call(t, http.MethodGet, "?active=false", nil), &settled))
		am.mu.Lock()
		for _, n := range am.received {
			settled = append(settled, n.Alerts...)
		}
		am.mu.Unlock()
		for _, a := range settled {
			alerts = slices.DeleteFunc(alerts, func(labels alertLabels) bool { return maps.Equal(labels, a.Labels) })
		}
	}
}

// notified returns the sorted alert names of the groups that a receiver has got about a node.
func (am *alertmanager) notified(node, receiver string) string {
	am.mu.Lock()
	defer am.mu.Unlock()
	groups := map[string]string{}
	for _, n := range am.received {
		if labels := n.Alerts[0].Labels; n.Receiver == receiver && labels["node"] == node {
			groups[n.GroupKey] = labels["alertname"]
		}
	}
	return strings.Join(slices.Sorted(maps.Values(groups)), " ")
}
