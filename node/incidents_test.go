package node

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// An incident is what one node's metrics show during an hour, and the notifications that its operator must get.
type incident struct {
	name           string
	series         map[string]string // one sample every 15 seconds, in promtool's notation
	pages, tickets string
}

// incidentSamples is the length of an incident.
const incidentSamples = 240

// becomes is a gauge that changes from one value to another after some seconds.
func becomes(from, to float64, seconds int) string {
	return fmt.Sprintf("%fx%d %fx%d", from, seconds/15, to, incidentSamples)
}

// agesAfter is an age that begins to grow after some seconds.
func agesAfter(seconds int) string { return fmt.Sprintf("0x%d 0+15x%d", seconds/15, incidentSamples) }

func incidents() []incident {
	type series = map[string]string
	const (
		spare     = `coffer_chain_members_spare` // for the causes that affect all chains
		ethSpare  = spare + `{chain="eth"}`
		btcOldest = `coffer_outflow_oldest_seconds{state="QUEUED",asset="btc"}`
		oldest    = `coffer_outflow_oldest_seconds{state="PLANNED",asset="usdt.eth"}`
		ethRead   = `coffer_chain_read_age_seconds{chain="eth"}`
	)
	ages := fmt.Sprint("0+15x", incidentSamples)
	on, off, tooFew := becomes(0, 1, 0), becomes(1, 0, 0), becomes(1, -1, 0)
	solvencyAge := func(asset string) string { return `coffer_solvency_age_seconds{asset="` + asset + `"}` }
	return []incident{
		{"this node is down", series{`up`: off}, "NodeDown", ""},
		{"another node is down", series{spare: off, `coffer_member_last_heard_seconds{peer="b"}`: ages}, "", "MemberSilent NoSpareSigner"},
		{"the quorum is lost", series{ // Ledger time stands still, and with it the ages of prices and payouts.
			`coffer_leader_known`: off, `coffer_ready`: off, spare: tooFew, ethSpare: tooFew,
			`coffer_member_last_heard_seconds{peer="b"}`: ages, `coffer_member_last_heard_seconds{peer="c"}`: ages,
		}, "NoLeader", ""},
		{"this journal fails", series{`coffer_journal_failing`: on, `coffer_journal_witness`: off, spare: off}, "JournalFails", ""},
		{"this journal and another fail", series{
			`coffer_journal_failing`: on, `coffer_journal_witness`: off, spare: tooFew, ethSpare: tooFew, oldest: ages,
		}, "JournalFails", ""},
		{"two other journals fail", series{spare: tooFew, ethSpare: tooFew, oldest: ages}, "NoSpareSigner", ""},
		{"the journal is removed", series{`coffer_journal_witness`: off}, "", "JournalNoWitness"},
		{"this endpoint is down", series{ethRead: ages, `coffer_ready`: off, ethSpare: off}, "ChainUnread", "NotReady"},
		{"a shared endpoint is down", series{
			ethRead: ages, ethSpare: tooFew, oldest: ages, solvencyAge("eth"): ages, solvencyAge("usdt.eth"): ages,
			`coffer_fee_rate_age_seconds{chain="eth"}`: ages, `coffer_chain_height_age_seconds{chain="eth"}`: ages,
		}, "ChainUnread", ""},
		{"an endpoint is down and another chain is not reconciled", series{ethRead: ages, solvencyAge("btc"): ages}, "ChainUnread SolvencyUnknown", ""},
		{"a token is unreadable and two other journals fail", series{
			`coffer_chain_read_age_seconds{chain="icp/usdc.icp"}`: ages, spare: tooFew, ethSpare: tooFew,
		}, "ChainUnread NoSpareSigner", ""},
		{"two clocks are wrong", series{
			spare: tooFew, ethSpare: tooFew, `coffer_certified_lag_entries`: fmt.Sprint("0+120x", incidentSamples), oldest: ages,
		}, "NoSpareSigner", ""},
		{"one member is down and another flaps", series{spare: strings.TrimSpace(strings.Repeat("-1x11 0x3 ", 16))}, "NoSpareSigner", ""},
		{"all payouts are halted by a vote", series{`coffer_halted{why="vote"}`: on, `coffer_all_payouts_halted`: on, oldest: ages}, "OutflowsHalted", ""},
		{"one chain is halted", series{`coffer_halted{why="hold"}`: on, `coffer_asset_halted{asset="usdt.eth"}`: on, oldest: ages}, "Insolvent OutflowsHalted", ""},
		{"one chain is halted and Bitcoin is above its fee cap", series{
			`coffer_halted{why="hold"}`: on, `coffer_all_payouts_halted`: becomes(0, 0, 0), `coffer_asset_halted{asset="eth"}`: on,
			`coffer_batches_stuck_at_cap{chain="btc"}`: becomes(0, 1, 900), btcOldest: agesAfter(900),
		}, "Insolvent OutflowOld OutflowsHalted", "StuckAtFeeCap"},
		{"one chain is unread and then nothing is certified", series{
			ethRead: ages, ethSpare: tooFew, `coffer_certified_lag_entries`: becomes(0, 5000, 900), btcOldest: agesAfter(900),
		}, "ChainUnread NoCertificates", ""},
		{"one chain is unread and then two other journals fail", series{
			ethRead: ages, ethSpare: tooFew, spare: becomes(1, -1, 900), spare + `{chain="btc"}`: becomes(1, -1, 900), btcOldest: agesAfter(900),
		}, "ChainUnread NoSpareSigner", ""},
		{"one chain lacks signers and then Bitcoin payouts wait", series{ethSpare: tooFew, btcOldest: agesAfter(900)}, "NoSpareSigner OutflowOld", ""},
		{"one chain lacks signers and then an epoch does not open", series{
			ethSpare: tooFew, `coffer_epoch_opening`: becomes(0, 1, 900), btcOldest: agesAfter(900),
		}, "FlipOpen NoSpareSigner", ""},
		{"the float for small payouts is empty and large ones wait for a fee rate", series{
			`coffer_float_units{chain="btc",vault="pool"}`: off, `coffer_fee_rate_age_seconds{chain="btc"}`: agesAfter(900), btcOldest: agesAfter(1500),
		}, "FloatLow OutflowOld", "FeeRateStale"},
		{"prices are stale", series{
			`coffer_price_age_seconds{asset="btc"}`: ages, `coffer_price_age_seconds{asset="eth"}`: ages,
			`coffer_venue_failures_total{venue="kraken"}`: ages,
		}, "PriceStale", "VenueFails"},
		{"the disk is full", series{
			`coffer_disk_free_bytes`: becomes(1e11, 1e6, 0), `coffer_snapshots_failed`: on, `coffer_ready`: off,
			`coffer_history_failures_total`: becomes(0, 1, 300),
		}, "DiskShort", ""},
		{"a float is low", series{`coffer_float_ratio{chain="eth",vault="gas"}`: becomes(1, 0.2, 0)}, "", "FloatLow"},
		{"a float is empty", series{
			`coffer_float_ratio{chain="eth",vault="gas"}`: off, `coffer_float_units{chain="eth",vault="gas"}`: off, oldest: ages,
		}, "FloatLow", ""},
		{"a routine vote", series{`coffer_votes_awaited`: on, `coffer_urgent_votes_awaited`: becomes(0, 0, 0)}, "", "VoteAwaited"},
		{"a vote to halt", series{`coffer_votes_awaited`: on, `coffer_urgent_votes_awaited`: on}, "VoteAwaited", ""},
		{"a theft", series{
			`coffer_halted{why="halt"}`: on, `coffer_all_payouts_halted`: on,
			`coffer_asset_halted{asset="btc"}`: becomes(0, 1, 120), solvencyAge("btc"): ages, oldest: ages,
		}, "Insolvent OutflowsHalted", ""},
		{"a theft and a fork while the journal and an endpoint fail", series{
			`coffer_journal_failing`: on, ethRead: ages, spare: tooFew, ethSpare: tooFew,
			`coffer_halted{why="halt"}`: becomes(0, 1, 900), `coffer_asset_halted{asset="eth"}`: becomes(0, 1, 900),
			`coffer_forked_height`: becomes(0, 7, 900), `coffer_escrow_exit_blocks`: becomes(2016, 2015, 900),
		}, "ChainUnread EscrowNearExit Forked Insolvent JournalFails OutflowsHalted", ""},
	}
}

var (
	firingSample = regexp.MustCompile(`\{([^}]*alertname=[^}]*)\} ([0-9.E+]+)`)
	labelPair    = regexp.MustCompile(`(\w+)="([^"]*)"`)
)

// alerts evaluates the shipped rules, and returns the alerts that begin to fire together, in their order.
func (in incident) alerts(t *testing.T) (steps [][]alertLabels) {
	t.Helper()
	type object = map[string]any
	all := map[string]string{`up`: becomes(1, 1, 0)}
	maps.Copy(all, in.series)
	var input []object
	for s, values := range all {
		name, labels, _ := strings.Cut(strings.TrimSuffix(s, "}"), "{")
		input = append(input, object{"series": fmt.Sprintf(`%s{job="coffer",instance="127.0.0.1:7201",%s}`, name, labels), "values": values})
	}
	rules, err := filepath.Abs("../cmd/coffer/operator/alerts.yml")
	noError(t, err)
	// promtool prints the result of a query only if it is unexpected, so the test expects none.
	query := object{"expr": `min_over_time(timestamp(ALERTS{alertstate="firing"})[1h:15s])`, "eval_time": "1h"}
	out, err := exec.CommandContext(t.Context(), os.Getenv("PROMTOOL"), "test", "rules", yamlFile(t, object{
		"rule_files": []string{rules}, "evaluation_interval": "15s",
		"tests": []object{{"interval": "15s", "input_series": input, "promql_expr_test": []object{query}}},
	})).CombinedOutput()
	byTime := map[float64][]alertLabels{}
	for _, m := range firingSample.FindAllStringSubmatch(string(out), -1) {
		labels := alertLabels{}
		for _, pair := range labelPair.FindAllStringSubmatch(m[1], -1) {
			labels[pair[1]] = pair[2]
		}
		delete(labels, "alertstate")
		at, err := strconv.ParseFloat(m[2], 64)
		noError(t, err)
		byTime[at] = append(byTime[at], labels)
	}
	if len(byTime) == 0 {
		t.Fatalf("promtool reports no alert: %v\n%s", err, out)
	}
	for _, at := range slices.Sorted(maps.Keys(byTime)) {
		t.Logf("after %.0f s: %v", at, byTime[at])
		steps = append(steps, byTime[at])
	}
	return steps
}
