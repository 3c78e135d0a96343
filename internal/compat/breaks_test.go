package compat

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// edits each replace a pattern in the files that match, and must be reported under the given name. Those without a name are no breaks.
var edits = []struct{ name, files, pattern, replacement string }{
	{"client.Client.PrepareEscrow", "^node/api/client/", `\) PrepareEscrow\(`, ") Renamed("},
	{"client.Price.Suspect", "^node/api/client/", `\tSuspect( +bool)`, "\tRenamed$1"},
	{"apitest.WithLitecoin", "^node/api/apitest/", `func WithLitecoin\(`, "func WithLitecoin(more bool, "},
	{"escrow.Contract.LeafHash", "^ledger/escrow/", `\) LeafHash\(`, ") Renamed("},
	{"ledger.PurposeSupply", `^ledger/\w+\.go`, `\tPurposeSupply( +=)`, "\tRenamed$1"},
	{"startExampleNetwork", "^node/api/server", `\tHistory \*history`, "\tRenamed *history"},
	{"", "^ledger/escrow/", `func CheckGuardians\(`, "func Renamed("},
	{"", `^ledger/\w+\.go`, `\*State\) Suspected\(`, "*State) Renamed("},

	{"coffer-sdk/wallets.findWallets", "^sdk/src/wallets/", `export function findWallets`, "function findWallets"},
	{"coffer-sdk.watch", "^sdk/src/watch", `export async function\* watch`, "async function* watch"},
	{"coffer-sdk/unsigned", "^sdk/package.json", `"./unsigned"`, `"./renamed"`},

	{"GET /v1/treasury", openAPIFile, `"/v1/treasury"`, `"/v1/renamed"`},
	{"GET /v1/events?levels", openAPIFile, `(?s)("/v1/events".*?"name": )"levels"`, `$1"renamed"`},
	{"GET /v1/events?after", openAPIFile, `(?s)("/v1/events".*?"name": "after",)`, `$1 "required": true,`},
	{"GET /v1/accounts/{id}/statement X-Period", openAPIFile, `"X-Period"`, `"X-Renamed"`},
	{"Account.nextNonce", openAPIFile, `(?s)("Account": \{.*?)"nextNonce": \{`, `$1"renamed": {`},
	{"Price.low", openAPIFile, `(?s)("Price": \{.*?"low": \{.*?"type": )"string"`, `$1"integer"`},
	{"Price.stale", openAPIFile, `(?s)("Price": \{.*?"required": \[.*?)"stale"`, `$1"high"`},
	{"Submission.publicKey", openAPIFile, `(?s)("Submission": \{.*?"required": \[)`, `$1"publicKey",`},
	{"Outflow.state=HOLD", openAPIFile, `(?s)("Outflow": \{.*?"state": \{.*?)"HOLD"`, `$1"RENAMED"`},
	{"BAD_NONCE", "^sdk/(openapi|src/codes).json", `"BAD_NONCE"`, `"RENAMED"`},
	{"", openAPIFile, `("|schemas/)Position"`, `${1}Renamed"`},
	{"/v1/node", "^node/api/server", `"/v1/node"`, `"/v1/renamed"`},
	{"/v1/node .operator.shunned", "^node/", `Operator\["shunned"\]`, `Operator["renamed"]`},
	{"offer-placed", "^ledger/", `"offer-placed"`, `"renamed"`},
	{"webhook .logIndex", "^node/alert/", `json:"logIndex`, `json:"logIndex,string`},
	{"screening .direction", "^node/internal/policy/", `json:"direction`, `json:"renamed`},

	{"coffer custodian", commandsPage, `### coffer custodian`, "### coffer renamed"},
	{"coffer lend", commandsPage, ", `coffer lend`", ""},
	{"coffer loan --no-wallet", commandsPage, "(?s)(### coffer loan\n.*?\\| `)--no-wallet", "$1--renamed"},
	{"coffer loan --to", commandsPage, "(?s)(### coffer loan\n.*?\\| `--to string` \\|)", "$1 (required)"},
	{"coffer liquidator --every", commandsPage, "(?s)(### coffer liquidator\n.*?\\| `--every) duration", "$1 int"},
	{"coffer markets --api", commandsPage, "(?s)(### coffer markets\n.*?Common flags:) `--api`,", "$1"},
	{"coffer balance", commandsPage, "Usage: `coffer balance", "$0 ACCOUNT"},
	{"coffer borrow", commandsPage, "Usage: `coffer borrow .*`", "Usage: `coffer borrow [flags]`"},
	{"coffer repay", commandsPage, "Usage: `coffer repay .*`", "Usage: `coffer repay [flags]`"},
	{"", commandsPage, "### coffer status\n\n(.*)\n", "### coffer state\n\n$1\n\nAlias: `coffer status`\n"},

	{"coffer status --json .notReady", "^node/api/client/types_cluster", `json:"notReady`, `json:"renamed`},
	{"coffer markets --json .pools", "^cmd/coffer/", `s\.Show\(pools,`, "s.Show(pools.Pools,"},
	{"coffer chaos --json .leader_kill_ms.p50", "^testnet/", `json:"p50"`, `json:"renamed"`},
	{"coffer testnet --json .recovery_seconds", "^testnet/", `json:"recovery_seconds"`, `json:"renamed"`},
	{"coffer testnet --json .in_flight", "^testnet/", `json:"in_flight"`, `json:"in_flight,string"`},
	{"coffer testnet --json .double_payments", "^testnet/.*demo/", `json:"double_payments"`, `json:"double_payments,omitempty"`},
	{"coffer liquidator --json .event=unwithdrawn", "^cmd/coffer/", `"unwithdrawn"`, `"renamed"`},
	{"coffer custodian run --json .event=holding", "^internal/custodian/", `"holding"`, `"renamed"`},
	{"", "^testnet/", `json:"heads_compared"`, `json:"renamed"`},

	{"node.toml disk.low_mib", settingsPage, `# low_mib =`, "# renamed ="},
	{"node.toml disk.full_mib", settingsPage, `# full_mib = \d+`, "# full_mib = '2GiB'"},
	{"node.toml backup_to", settingsPage, `# \[backup_to\]`, "# [renamed]"},
	{"genesis.toml Params.LiftSeconds", `^ledger/.*\.go$`, `\tLiftSeconds( +uint64)`, "\tRenamed$1"},
	{"coffer vote param repay_grace_sec", "^ledger/", `"repay_grace_sec"`, `"renamed"`},
	{"COFFER_WALLET", "^cmd/coffer/", `Getenv\("COFFER_WALLET"`, `Getenv("RENAMED"`},

	{"coffer_broadcast_total", metricsPage, "`coffer_broadcast_total`", "`coffer_renamed_total`"},
	{"coffer_applied_height", metricsPage, "(`coffer_applied_height` \\|) gauge", "$1 counter"},
	{"coffer_alert_total{outcome}", metricsPage, "(`coffer_alert_total`.*)`outcome`", "$1`renamed`"},
}

// The edits are made in a copy of the last release, so they need to change only when lastRelease does.
func TestEachBreakIsReportedAndExcused(t *testing.T) {
	old := released(t)
	edited := newTree(maps.Clone(old.files))
	var want []string
	for _, e := range edits {
		pattern, changed := regexp.MustCompile(e.pattern), false
		for _, file := range edited.paths(e.files) {
			text := pattern.ReplaceAllString(edited.files[file], e.replacement)
			edited.files[file], changed = text, changed || text != edited.files[file]
		}
		if !changed {
			t.Errorf("no file in %s contains %s", e.files, e.pattern)
		}
		if e.name != "" {
			want = append(want, e.name)
		}
	}
	// Moving the ledger's types to another package is no break.
	for _, file := range edited.paths(`^ledger/.*\.go$`) {
		text := strings.ReplaceAll(edited.files[file], "ledger/internal/core", "ledger/moved/core")
		delete(edited.files, file)
		edited.files[strings.Replace(file, "ledger/internal/core/", "ledger/moved/core/", 1)] = text
	}
	found := compare(t, old, edited)
	for name, what := range found {
		if !slices.Contains(want, name) {
			t.Errorf("unexpected break `%s`: %s", name, what)
		}
	}
	const heading = "# Notes\n\n" + notesHeading + "\n\n"
	for _, name := range want {
		quoted := "`" + name + "`"
		row := func(first, second string) string { return "| " + first + " | " + second + " |\n" }
		for notes, excused := range map[string]bool{
			heading:                           false,
			heading + row(quoted, "Do this."): true,
			heading + row("`other`, "+quoted, "Do this."):      true,
			heading + row(quoted, ""):                          false,
			heading + row("`other`", quoted):                   false,
			heading + quoted:                                   false,
			heading + row(name, "Do this."):                    false,
			heading + row("`"+name+"s`", "Do this."):           false,
			heading + row("`"+name[1:]+"`", "Do this."):        false,
			heading + "## Other\n\n" + row(quoted, "Do this."): false,
		} {
			if slices.Contains(found.unannounced(notes), name) == excused {
				t.Errorf("%s: want excused = %v by the notes %q", quoted, excused, notes)
				break
			}
		}
	}
}
