package node

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger/address"
	"go.yaml.in/yaml/v3"
)

type alertRule struct {
	Alert, Expr, For    string
	Labels, Annotations map[string]string
}

func alertRules(t *testing.T) []alertRule {
	t.Helper()
	var file struct{ Groups []struct{ Rules []alertRule } }
	if err := yaml.Unmarshal([]byte(operatorFile(t, "alerts.yml")), &file); err != nil {
		t.Fatal(err)
	}
	var rules []alertRule
	for _, g := range file.Groups {
		rules = append(rules, g.Rules...)
	}
	if len(rules) < 20 {
		t.Fatalf("found only %d alerts", len(rules))
	}
	return rules
}

// promtool runs the program that PROMTOOL names, or skips the test. .ci/alerts.sh installs it.
func promtool(t *testing.T, input string, args ...string) {
	t.Helper()
	program := os.Getenv("PROMTOOL")
	if program == "" {
		t.Skip("PROMTOOL is not set: run .ci/alerts.sh")
	}
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stdin = strings.NewReader(input)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

// yamlFile writes v to a temporary file and returns its path.
func yamlFile(t *testing.T, v any) string {
	t.Helper()
	var b bytes.Buffer
	if err := yaml.NewEncoder(&b).Encode(v); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "promtool.yml")
	if err := os.WriteFile(path, b.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// runbookURL is where the project publishes docs/runbook.md.
const runbookURL = "https://github.com/coffer-network/coffer/blob/main/docs/runbook.md"

// Every alert has a severity, and links to its own section of the runbook.
func TestAlertsLinkToTheRunbook(t *testing.T) {
	_, page, _ := strings.Cut(runbookURL, "/blob/main/")
	runbook := operatorFile(t, "../../../"+page)
	for _, r := range alertRules(t) {
		if got, want := r.Annotations["runbook_url"], runbookURL+"#"+strings.ToLower(r.Alert); got != want {
			t.Errorf("%s links to %q, want %s", r.Alert, got, want)
		}
		if n := len(regexp.MustCompile(`(?mi)^#+ `+r.Alert+`$`).FindAllString(runbook, -1)); n != 1 {
			t.Errorf("%s has %d headings in the runbook, want 1", r.Alert, n)
		}
		if s := r.Labels["severity"]; s != "page" && s != "ticket" {
			t.Errorf("%s has the severity %q", r.Alert, s)
		}
	}
}

// A series has one sample a minute for testMinutes, which outlasts the longest "for" of any rule.
// Its value is a constant, or "+N" for a counter that rises by N a minute.
const testMinutes = 370

// healthyNode has a series for everything that the alerts read. Many values are just inside their
// threshold.
func healthyNode() map[string]string {
	series := map[string]string{
		`up`: "1", `coffer_ready`: "1", `coffer_paused`: "0",
		`coffer_halted{why="broken"}`: "0", `coffer_halted{why="halt"}`: "0", `coffer_halted{why="hold"}`: "0",
		`coffer_halted{why="vote"}`: "0", `coffer_halted{why="node"}`: "0", `coffer_all_payouts_halted`: "0",
		`coffer_ledger_panic_age_seconds`:             "3600",
		`coffer_withdrawals_stopped{asset="btc"}`:     "0",
		`coffer_asset_halted{asset="btc"}`:            "0",
		`coffer_solvency_age_seconds{asset="btc"}`:    "300",
		`coffer_solvency_disputed{asset="btc"}`:       "0",
		`coffer_float_ratio{chain="eth",vault="gas"}`: "0.25",
		`coffer_float_units{chain="eth",vault="gas"}`: "25000",
		`coffer_float_units{chain="sol",vault="hot"}`: "1",

		`coffer_forked_height`: "0", `coffer_unproven_height`: "0", `coffer_contradicted_height`: "0",
		`coffer_snapshots_failed`: "0", `coffer_complaints`: "1", `coffer_shunned_members`: "0",
		`coffer_equivocations_total`: "1", `coffer_leaders_proved`: "0", `coffer_chain_members_spare{chain="eth"}`: "1",
		`coffer_leader_known`: "1", `coffer_leader_changes_total`: "+0.25",
		`coffer_applied_lag_entries`: "2048", `coffer_certified_lag_entries`: "4096",
		`coffer_member_last_heard_seconds{peer="b"}`: "60",

		`coffer_epoch`: "3", `coffer_epoch_dropped`: "2", `coffer_epoch_opening`: "0", `coffer_reshare_try`: "1",
		`coffer_reshare_left_seconds`: "300", `coffer_change_waiting_seconds`: "3600",

		`coffer_signer_refusals_total{check="transaction"}`:                            "5",
		`coffer_signer_refusals_total{check="fence"}`:                                  "+1",
		`coffer_signer_refusals_total{check="limit"}`:                                  "5",
		`coffer_signer_refusals_total{check="timely"}`:                                 "+5",
		`coffer_outflow_oldest_seconds{state="QUEUED",asset="btc"}`:                    "1800",
		`coffer_outflow_oldest_seconds{state="MINED",asset="btc"}`:                     "5000",
		`coffer_batches_stuck_at_cap{chain="btc"}`:                                     "0",
		`coffer_broadcast_total{chain="btc",answer="refused"}`:                         "1",
		`coffer_broadcast_total{chain="btc",answer="known"}`:                           "+5",
		`coffer_session_culprits_total{peer="b",strength="suspected",reason="silent"}`: "+0.03",
		`coffer_member_proofs_total{peer="b"}`:                                         "1",
		`coffer_signer_sets{standing="avoided"}`:                                       "0",
		`coffer_abandoned_sessions`:                                                    "64",
		`coffer_session_children_died_total`:                                           "1",

		`coffer_tally_age_seconds{kind="inflow"}`:          "600",
		`coffer_fee_rate_age_seconds{chain="btc"}`:         "600",
		`coffer_price_age_seconds{asset="btc"}`:            "120",
		`coffer_venue_failures_total{venue="kraken"}`:      "+1",
		`coffer_cap_left_ratio{asset="btc",window="hour"}`: "0.1",
		`coffer_coverage_bps{kind="theft"}`:                "5000",
		`coffer_coverage_wanted_bps{kind="theft"}`:         "5000",
		`coffer_coverage_bps{kind="losses"}`:               "0",
		`coffer_coverage_ahead_bps`:                        "5000",
		`coffer_guardians_age_seconds{role="bond"}`:        "43200",

		`coffer_escrow_unliquidated`: "0", `coffer_escrow_undone_age_seconds`: "3600",
		`coffer_escrow_exit_blocks`: "2016", `coffer_escrow_permit_age_seconds`: "1800",
		`coffer_escrow_liquidation_age_seconds{phase="SEIZED"}`:     "1200",
		`coffer_escrow_liquidation_age_seconds{phase="COLLECTING"}`: "14400",
		`coffer_signer_refusals_total{check="collection"}`:          "+20",

		`coffer_disk_free_bytes`: "4294967296", `coffer_disk_days_left`: "14", `coffer_log_sync_seconds`: "0.2",
		`coffer_drill_age_seconds`: "2592000", `coffer_backup_missing`: "0", `coffer_backup_outdated`: "0", `coffer_votes_awaited`: "0", `coffer_upgrade_wait_seconds`: "259200", `coffer_preparams`: "1",
		`coffer_urgent_votes_awaited`: "0", `coffer_journal_witness`: "1", `coffer_journal_failing`: "0", `coffer_journal_snapshot_failing`: "0",
		`coffer_loop_restarts_total{loop="sign"}`: "1", `coffer_history_failures_total`: "1", `coffer_archive_missing_segments`: "0",
	}
	for _, chain := range alertedChains() {
		series[`coffer_chain_read_age_seconds{chain="`+chain+`"}`] = "60"
		series[`coffer_chain_height_age_seconds{chain="`+chain+`"}`] = "600"
	}
	series[`coffer_chain_height_age_seconds{chain="btc"}`] = "3600"
	series[`coffer_chain_height_age_seconds{chain="eth"}`] = "1200"
	series[`coffer_chain_height_age_seconds{chain="base"}`] = "1800"
	series[`coffer_chain_outage_seconds{chain="base"}`] = "3600"
	return series
}

// alertedChains are all known chains, and one that a later release might add.
func alertedChains() []string {
	names := []string{"future"}
	for _, c := range address.Chains() {
		names = append(names, c.Name)
	}
	return names
}

// alertCase changes one series of a healthy node, after which one alert and no other must fire.
type alertCase struct{ alert, series, value string }

func alertCases() []alertCase {
	cases := []alertCase{
		{"NodeDown", `up`, "0"},
		{"Broken", `coffer_halted{why="broken"}`, "1"},
		{"LedgerBug", `coffer_ledger_panic_age_seconds`, "3599"},
		{"WithdrawalsStopped", `coffer_withdrawals_stopped{asset="btc"}`, "1"},
		{"FloatLow", `coffer_float_ratio{chain="eth",vault="gas"}`, "0.24"},
		{"FloatLow", `coffer_float_ratio{chain="eth",vault="gas"}`, "0.05"},
		{"FloatLow", `coffer_float_ratio{chain="eth",vault="gas"}`, "0.04"},
		{"FloatLow", `coffer_float_units{chain="sol",vault="hot"}`, "0"},
		{"Insolvent", `coffer_asset_halted{asset="btc"}`, "1"},
		{"SolvencyUnknown", `coffer_solvency_age_seconds{asset="btc"}`, "301"},
		{"SolvencyDisputed", `coffer_solvency_disputed{asset="btc"}`, "1"},
		{"OutflowsHalted", `coffer_halted{why="halt"}`, "1"},
		{"OutflowsHalted", `coffer_halted{why="hold"}`, "1"},
		{"OutflowsHalted", `coffer_halted{why="vote"}`, "1"},
		{"NodeSignsNothing", `coffer_halted{why="node"}`, "1"},
		{"Forked", `coffer_forked_height`, "7"},
		{"StateUnproven", `coffer_unproven_height`, "7"},
		{"PromiseContradicted", `coffer_contradicted_height`, "7"},
		{"SnapshotFailed", `coffer_snapshots_failed`, "1"},
		{"Shunned", `coffer_complaints`, "2"},
		{"Shunned", `coffer_shunned_members`, "1"},
		{"Equivocation", `coffer_equivocations_total`, "+0.02"},
		{"LeaderProved", `coffer_leaders_proved`, "1"},
		{"TransactionRefused", `coffer_signer_refusals_total{check="transaction"}`, "+0.3"},
		{"LedgerBehindChain", `coffer_signer_refusals_total{check="fence"}`, "+1.3"},
		{"OwnLimitRefuses", `coffer_signer_refusals_total{check="limit"}`, "+0.02"},
		{"NoSpareSigner", `coffer_chain_members_spare{chain="eth"}`, "0"},
		{"NoSpareSigner", `coffer_chain_members_spare{chain="eth"}`, "-1"},
		{"MemberSilent", `coffer_member_last_heard_seconds{peer="b"}`, "61"},
		{"NoLeader", `coffer_leader_known`, "0"},
		{"LeaderUnsteady", `coffer_leader_changes_total`, "+0.4"},
		{"ReplicaBehind", `coffer_applied_lag_entries`, "2049"},
		{"NoCertificates", `coffer_certified_lag_entries`, "4097"},
		{"FlipOpen", `coffer_epoch_opening`, "1"},
		{"ReshareStuck", `coffer_reshare_try`, "2"},
		{"ReshareStuck", `coffer_reshare_left_seconds`, "299"},
		{"ChangeDropped", `coffer_epoch_dropped`, "4"},
		{"ChangeWaits", `coffer_change_waiting_seconds`, "3601"},
		{"OutflowOld", `coffer_outflow_oldest_seconds{state="QUEUED",asset="btc"}`, "1801"},
		{"StuckAtFeeCap", `coffer_batches_stuck_at_cap{chain="btc"}`, "1"},
		{"BroadcastRefused", `coffer_broadcast_total{chain="btc",answer="refused"}`, "+0.1"},
		{"SessionCulprit", `coffer_session_culprits_total{peer="b",strength="suspected",reason="silent"}`, "+0.06"},
		{"SessionCulprit", `coffer_member_proofs_total{peer="b"}`, "+0.02"},
		{"LateSigningFailures", `coffer_signer_sets{standing="avoided"}`, "1"},
		{"LateSigningFailures", `coffer_abandoned_sessions`, "65"},
		{"TallyOld", `coffer_tally_age_seconds{kind="inflow"}`, "601"},
		{"BitcoinStale", `coffer_chain_height_age_seconds{chain="btc"}`, "3601"},
		{"LitecoinStale", `coffer_chain_height_age_seconds{chain="ltc"}`, "1801"},
		{"EthereumStale", `coffer_chain_height_age_seconds{chain="eth"}`, "1201"},
		{"NetworkStale", `coffer_chain_height_age_seconds{chain="base"}`, "1801"},
		{"NetworkStalled", `coffer_chain_height_age_seconds{chain="base"}`, "3601"},
		{"PriceStale", `coffer_price_age_seconds{asset="btc"}`, "121"},
		{"FeeRateStale", `coffer_fee_rate_age_seconds{chain="btc"}`, "601"},
		{"VenueFails", `coffer_venue_failures_total{venue="kraken"}`, "+3"},
		{"CapNearlyUsed", `coffer_cap_left_ratio{asset="btc",window="hour"}`, "0.09"},
		{"CoverageLow", `coffer_coverage_bps{kind="theft"}`, "4999"},
		{"BondEnds", `coffer_coverage_ahead_bps`, "4999"},
		{"GuardiansNotWatching", `coffer_guardians_age_seconds{role="bond"}`, "43201"},
		{"EscrowUnliquidated", `coffer_escrow_unliquidated`, "1"},
		{"EscrowGuardiansSilent", `coffer_escrow_liquidation_age_seconds{phase="SEIZED"}`, "1201"},
		{"EscrowLiquidationUndone", `coffer_escrow_undone_age_seconds`, "3599"},
		{"EscrowCollectionStuck", `coffer_escrow_liquidation_age_seconds{phase="COLLECTING"}`, "14401"},
		{"EscrowNearExit", `coffer_escrow_exit_blocks`, "2015"},
		{"EscrowPermitOld", `coffer_escrow_permit_age_seconds`, "1801"},
		{"DiskShort", `coffer_disk_free_bytes`, "4294967295"},
		{"DiskFills", `coffer_disk_days_left`, "13"},
		{"DiskSlow", `coffer_log_sync_seconds`, "0.21"},
		{"VoteAwaited", `coffer_votes_awaited`, "1"},
		{"VoteAwaited", `coffer_urgent_votes_awaited`, "1"},
		{"UpgradeWaiting", `coffer_upgrade_wait_seconds`, "259201"},
		{"DrillOld", `coffer_drill_age_seconds`, "2592001"},
		{"BackupOld", `coffer_backup_missing`, "1"},
		{"BackupOld", `coffer_backup_outdated`, "1"},
		{"JournalFails", `coffer_journal_failing`, "1"},
		{"JournalNoWitness", `coffer_journal_witness`, "0"},
		{"JournalSnapshotFails", `coffer_journal_snapshot_failing`, "1"},
		{"PreparamsLow", `coffer_preparams`, "0"},
		{"SessionChildDied", `coffer_session_children_died_total`, "+0.02"},
		{"LoopRestarted", `coffer_loop_restarts_total{loop="sign"}`, "+0.02"},
		{"NotReady", `coffer_ready`, "0"},
		{"HistoryFails", `coffer_history_failures_total`, "+0.02"},
		{"ArchiveIncomplete", `coffer_archive_missing_segments`, "1"},
		{"Paused", `coffer_paused`, "1"},
	}
	for _, chain := range alertedChains() {
		cases = append(cases, alertCase{"ChainUnread", `coffer_chain_read_age_seconds{chain="` + chain + `"}`, "61"})
		if !address.IsUTXO(chain) && chain != address.ChainETH {
			cases = append(cases, alertCase{"ChainStale", `coffer_chain_height_age_seconds{chain="` + chain + `"}`, "601"})
		}
	}
	return cases
}

// missingTarget is the alert whose case is the absence of all series.
const missingTarget = "NodeMissing"

// Every alert has a case, and the cases use the metrics and labels that a node exports.
func TestAlertsHaveCases(t *testing.T) {
	healthy, metrics := healthyNode(), queryable()
	covered := map[string]bool{missingTarget: true}
	for _, c := range alertCases() {
		covered[c.alert] = true
		if healthy[c.series] == "" {
			t.Errorf("%s: healthyNode lacks %s", c.alert, c.series)
		}
	}
	for _, r := range alertRules(t) {
		if !covered[r.Alert] {
			t.Errorf("%s has no entry in alertCases", r.Alert)
		}
	}
	for series := range healthy {
		name, matchers, _ := strings.Cut(series, "{")
		if want, ok := metrics[name]; !ok || !slices.Equal(matcherLabels(matchers), want) {
			t.Errorf("a node exports no series like %s", series)
		}
	}
}

// Each case fires its alert exactly once and no other alert. A healthy node raises none, not even
// a pending one.
func TestAlertsFire(t *testing.T) {
	type object = map[string]any
	var input []object
	add := func(instance string, series map[string]string) {
		for _, s := range slices.Sorted(maps.Keys(series)) {
			name, labels, _ := strings.Cut(strings.TrimSuffix(s, "}"), "{")
			values := series[s] + "+0"
			if strings.HasPrefix(values, "+") {
				values = "0" + series[s]
			}
			input = append(input, object{
				"series": fmt.Sprintf(`%s{job="coffer",instance=%q,%s}`, name, instance, labels),
				"values": fmt.Sprintf("%sx%d", values, testMinutes),
			})
		}
	}
	// expect checks that of the selected alerts, one instance of one alert exists at the end. It may have both severities.
	expect := func(selector, alert string) object {
		return object{
			"expr": "count by (alertname, alertstate) (count without (severity) (ALERTS" + selector + "))", "eval_time": fmt.Sprint(testMinutes, "m"),
			"exp_samples": []object{{"labels": fmt.Sprintf(`{alertname=%q,alertstate="firing"}`, alert), "value": 1}},
		}
	}
	add("healthy", healthyNode())
	checks := []object{{
		"expr":      fmt.Sprintf(`count_over_time(ALERTS{instance=~"healthy|"}[%dm])`, testMinutes+1),
		"eval_time": fmt.Sprint(testMinutes, "m"),
	}}
	for i, c := range alertCases() {
		instance, series := fmt.Sprint(c.alert, "-", i), healthyNode()
		series[c.series] = c.value
		add(instance, series)
		checks = append(checks, expect(`{instance="`+instance+`"}`, c.alert))
	}
	rules, err := filepath.Abs("../cmd/coffer/operator/alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	promtool(t, "", "test", "rules", yamlFile(t, object{
		"rule_files": []string{rules}, "evaluation_interval": "5m",
		"tests": []object{
			{"interval": "1m", "input_series": input, "promql_expr_test": checks},
			{"interval": "1m", "promql_expr_test": []object{expect("", missingTarget)}},
		},
	}))
}
