package main

import (
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/cmd/coffer/internal/operation"
	"github.com/coffer-network/coffer/internal/units"
	"github.com/coffer-network/coffer/ledger/address"
)

const allMainNetworks = "bitcoin,ethereum,solana,icp,litecoin,base,mynet:12345:evm"

// modelFor returns the completed model for some networks.
func modelFor(t *testing.T, networks string) string {
	t.Helper()
	return strings.ReplaceAll(filled(genesisOutput(t, "--networks", networks)), "pol.polygon", "pol.mynet")
}

func checkGenesisText(t *testing.T, text string) (summary, warnings string) {
	t.Helper()
	summary, warnings, err := capture(t.Context(), "node", "genesis", "--from", tempFile(t, "genesis.toml", text), "--check")
	if err != nil {
		t.Fatal(err)
	}
	return summary, warnings
}

func TestGenesisWithUnitsHasTheSameHash(t *testing.T) {
	want, err := made(t, modelFor(t, allMainNetworks))
	if err != nil {
		t.Fatal(err)
	}
	// Both the text and the settings have the entries with one key in the order of their IDs.
	shown := map[string][]string{}
	for _, s := range units.Settings(want) {
		shown[s.Name] = append(shown[s.Name], s.Unit.Show(s.Value))
	}
	text := regexp.MustCompile(`\w+ = '?[0-9]+'?\n`).ReplaceAllStringFunc(genesisText(t, want), func(line string) string {
		key, _, _ := strings.Cut(line, " = ")
		if len(shown[key]) == 0 {
			return line
		}
		if next := shown[key][0]; !units.IsBare(next) {
			line = key + " = '" + next + "'\n"
		}
		shown[key] = shown[key][1:]
		return line
	})
	for _, line := range []string{"SupplyCap = '50.00 ETH'", "Float = '1.00 SOL'", "MaxRate = '2,500.00 gwei'", "TargetHF = '1.10'", "LoanWindowSeconds = '1 day'"} {
		if !strings.Contains(text, line) {
			t.Fatalf("the text has no %s:\n%s", line, text)
		}
	}
	if got, err := made(t, text); err != nil || got.Hash() != want.Hash() {
		t.Errorf("the text describes another genesis: %v", err)
	}
}

func TestAmountsFindTheirAssetAnywhereInTheFile(t *testing.T) {
	g, _, err := operation.ReadAnyGenesis(tempFile(t, "genesis.toml", `Pools = [{SupplyCap = '2 usdt', asset = 'usdt.eth'}, {Asset = 'btc', SupplyCap = '2 BTC'}]
Assets = [{ID = 'btc', Symbol = 'BTC', Decimals = 8}, {decimals = 6, symbol = 'USDT', id = 'usdt.eth'}]
`+regexp.MustCompile(`(?s)\[Params\].*`).FindString(modelFor(t, "signet"))))
	if err != nil || g.Pools[0].SupplyCap.String() != "200000000" || g.Pools[1].SupplyCap.String() != "2000000" {
		t.Errorf("got %+v, %v", g.Pools, err)
	}
}

func TestMistakenUnitsCauseAWarning(t *testing.T) {
	model := modelFor(t, "signet,sepolia")
	for line, tc := range map[string]struct {
		meaning   string
		permanent bool
	}{
		"LoanWindowSeconds = 24":       {"24 seconds, which is unusually low", true},
		"LoanWindowSeconds = 86400000": {"1000 days, which is unusually high", true},
		"LoanSlippageBps = 5":          {"0.05%", true},
		"ProposalSeconds = 7":          {"7 seconds", true},
		"SetSeconds = 48":              {"48 seconds", true},
		"BlockSubsidy = 3":             {"0.00000003 BTC", true},
		"LTV = 65":                     {"0.65%, which is unusually low. If you mean another unit, write it, as in '65%'", false},
		"SupplyCap = 200000":           {"0.20 USDT", false},
		"AttemptMillis = 300":          {"300 milliseconds", false},
	} {
		key, _, _ := strings.Cut(line, " ")
		_, warnings := checkGenesisText(t, regexp.MustCompile(`(?m)^`+key+` = .*`).ReplaceAllString(model, line))
		if !strings.Contains(warnings, line+" means "+tc.meaning) || strings.Contains(warnings, "NO VOTE CAN CORRECT") != tc.permanent {
			t.Errorf("%s: %s", line, warnings)
		}
	}
}

// withSetting returns a genesis in which line replaces the last line of a key.
func withSetting(t *testing.T, key, line string) string {
	t.Helper()
	model := modelFor(t, "bitcoin,ethereum,solana")
	at := regexp.MustCompile(`(?m)^`+key+` = .*$`).FindAllStringIndex(model, -1)
	last := at[len(at)-1]
	return model[:last[0]] + line + model[last[1]:]
}

// A missing line is read as 0, which for these settings does not mean off or the default.
func TestMissingPermanentSettingCausesAWarning(t *testing.T) {
	for _, key := range []string{"LoanWindowSeconds", "PayoutDelaySeconds", "LoanSlippageBps"} {
		if _, warnings := checkGenesisText(t, withSetting(t, key, "")); !strings.Contains(warnings, key+" = 0") {
			t.Errorf("a genesis without %s causes no warning", key)
		}
	}
}

func TestErrorForABonusShowsValuesThatCanBeTyped(t *testing.T) {
	_, err := made(t, withSetting(t, "Bonus", "Bonus = 500"))
	values := regexp.MustCompile(`such as (\S+), .* such as (\S+)$`).FindStringSubmatch(fmt.Sprint(err))
	if values == nil {
		t.Fatalf("got %v", err)
	}
	for _, value := range values[1:] {
		if _, err := made(t, withSetting(t, "Bonus", "Bonus = "+value)); err != nil {
			t.Errorf("%s is refused: %v", value, err)
		}
	}
}

// On Solana, MinTip is a rent and MaxRate a price per compute unit, so neither limits the other.
func TestSolanaRentMayExceedMaxRate(t *testing.T) {
	g, err := made(t, modelFor(t, "bitcoin,ethereum,solana"))
	if err != nil {
		t.Fatal(err)
	}
	sol := &g.Chains[len(g.Chains)-1]
	sol.MinTip, sol.MaxRate = 890_880, 500_000
	if _, err := made(t, genesisText(t, g)); err != nil {
		t.Error(err)
	}
}

func TestModelsHaveNoUnusualValue(t *testing.T) {
	networks := []string{allMainNetworks, "signet --guardians 79be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f81798"}
	for _, n := range address.Networks() {
		networks = append(networks, n.Name)
	}
	for _, r := range address.Rollups() {
		networks = append(networks, r.Name)
	}
	for _, flags := range networks {
		model := genesisOutput(t, strings.Fields("--networks "+flags)...)
		g, _, err := operation.ReadAnyGenesis(tempFile(t, "genesis.toml", regexp.MustCompile(`# (Float = |Escrow\w+ = ('[0-9]|[0-9]+_))`).ReplaceAllString(model, "$1")))
		if err != nil {
			t.Fatalf("%s: %v", flags, err)
		}
		for _, s := range units.Settings(g) {
			if s.Unit.Unusual(s.Value) != "" {
				t.Errorf("%s: %s %s = %s", flags, s.Owner, s.Name, s.Value)
			}
		}
	}
}

func TestSummaryListsEveryPermanentSetting(t *testing.T) {
	model := modelFor(t, allMainNetworks)
	summary, _ := checkGenesisText(t, model)
	_, permanent, _ := strings.Cut(summary, "No vote can change")
	permanent = regexp.MustCompile(` +`).ReplaceAllString(permanent, " ")
	for _, want := range []string{
		"LoanWindowSeconds 1 day", "LoanSlippageBps 5%", "ProposalSeconds 7 days", "Brand Coffer", "chain btc: BlockSubsidy 3.20 BTC",
		"chain btc: Taproot true", "chain eth: Sweep 12 blocks", "asset usdt.eth: Gas 100,000 gas", "chain icp: MaxRate 1",
	} {
		if !strings.Contains(permanent, " "+want+"\n") {
			t.Errorf("%q is missing:%s", want, permanent)
		}
	}
	g, err := made(t, model)
	if err != nil {
		t.Fatal(err)
	}
	votable := map[any]bool{}
	for _, s := range g.Params.Settings() {
		votable[s.To], votable[strings.ReplaceAll(s.Name, "_", "")] = true, true // A setting with a default is known by its name.
	}
	for field, value := range reflect.ValueOf(&g.Params).Elem().Fields() {
		if listed := strings.Contains(permanent, "\n "+field.Name+" "); listed == (votable[value.Addr().Interface()] || votable[strings.ToLower(field.Name)]) {
			t.Errorf("%s is listed as permanent: %t", field.Name, listed)
		}
	}
}
