package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
)

// testGuardians are points of the curve in ascending order.
var testGuardians = []string{
	"2f8bde4d1a07209355b4a7250a5c5128e88b84bddc619ab7cba8d569b240efe4",
	"79be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f81798",
	"c6047f9441ed7d6d3045406e95c07cd85c778e4b8cef3ca7abac09b95c709ee5",
}

func modelAndWarning(t *testing.T, flags ...string) (model, warning string) {
	t.Helper()
	out, warning, err := capture(t.Context(), append([]string{"node", "genesis", "--networks", "signet,sepolia"}, flags...)...)
	if err != nil {
		t.Fatal(err)
	}
	return filled(out), warning
}

func genesisSummary(t *testing.T, text string) string {
	t.Helper()
	file := tempFile(t, "genesis.toml", text)
	return genesisOutput(t, "--from", file, "--check")
}

func TestGenesisModelWithGuardians(t *testing.T) {
	model, warning := modelAndWarning(t, "--guardians", strings.ToUpper(testGuardians[2])+", 0x"+testGuardians[0]+" "+testGuardians[1])
	g, err := made(t, model)
	if err != nil || warning != "" {
		t.Fatalf("%v; warning %q", err, warning)
	}
	if p := g.Params; !slices.Equal(p.Guardians, testGuardians) || p.GuardianQuorum != 2 || p.TheftCoverBps != 12_500 || p.LossCoverBps != 500 || !p.DepositorVeto {
		t.Errorf("%+v", p)
	}
	if summary := genesisSummary(t, model); strings.Contains(summary, "not insured") || !strings.Contains(summary, testGuardians[1]) {
		t.Errorf("with a limit of 125%%:\n%s", summary)
	}
	if summary := genesisSummary(t, strings.Replace(model, "'125%'", "'99.99 %'", 1)); !strings.Contains(summary, "not insured") {
		t.Errorf("with a limit below 100%%:\n%s", summary)
	}
	older := strings.Replace(model, fmt.Sprint("Version = ", ledger.NewestRules), "Version = 3", 1)
	older = regexp.MustCompile(`(?m)^(Cap\w+Floor|FloatDiscountBps) = .*$`).ReplaceAllString(older, "") // These need version 4.
	older = regexp.MustCompile(`(?m)^S2 = '27%'`).ReplaceAllString(older, "S2 = '300%'")
	if summary := genesisSummary(t, older); strings.Contains(summary, "not insured") || !strings.Contains(summary, "at full utilization to 36%") {
		t.Errorf("with a genesis that must migrate:\n%s", summary)
	}
}

func TestGenesisModelWithoutGuardiansWarns(t *testing.T) {
	model, warning := modelAndWarning(t)
	if summary := genesisSummary(t, model); !strings.Contains(warning, "not insured") || !strings.Contains(summary, "not insured") || strings.Contains(model, "\nGuardian") {
		t.Errorf("warning %q, summary:\n%s", warning, summary)
	}
}

func TestGuardiansFlagMistakes(t *testing.T) {
	key := testGuardians[0]
	for cause, flags := range map[string][]string{
		"key 2 is invalid":      {"--networks", "signet", "--guardians", key + ",KEY"},
		"key 2 is listed twice": {"--networks", "signet", "--guardians", key + "," + key},
		"but found 0":           {"--networks", "signet", "--guardians", ""},
		"a Bitcoin network":     {"--networks", "sepolia", "--guardians", key},
		"requires --networks":   {"--from", "genesis.toml", "--check", "--guardians", key},
	} {
		if out, err := genesisCmd(t, flags...); err == nil || !strings.Contains(err.Error(), cause) || out != "" {
			t.Errorf("%q: %v, want %q", flags, err, cause)
		}
	}
}
