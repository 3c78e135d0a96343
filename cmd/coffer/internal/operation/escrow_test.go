package operation

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/internal/units"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/api/apitest"
	"github.com/coffer-network/coffer/node/genesischeck"
)

func TestEscrowSettingsAreReadAsPeopleTypeThem(t *testing.T) {
	keys := apitest.EscrowGuardians()
	for input, want := range map[string]string{
		"escrow_ltv=60%": "6000", "escrow_lt=70 %": "7000", "escrow_lt=7000": "7000", "escrow_rate_bps=12.5%": "1250",
		"escrow_fixed_rate_bps=9%": "900", "escrow_fixed_rate_bps=0": "0",
		"escrow_bonus=8%": "10800", "escrow_bonus=108%": "10800", "escrow_bonus=10800": "10800",
		"escrow_debt_cap=$1,000,000": "1000000", "escrow_debt_cap=250000 USD": "250000", "escrow_debt_cap=0": "0",
		"escrow_max_loan=$25,000": "25000", "escrow_max_loan=25,000": "25000", "escrow_max_loan=25_000": "25000", "escrow_max_loan=25000.00": "25000",
		"escrow_guardians=none": "", "escrow_guardians=": "", "ltv=74%": "7400", "price_max_age=90": "90",
		"escrow_guardians=" + keys[2] + ", 0x" + strings.ToUpper(keys[0]) + "\n" + keys[1]: strings.Join(keys, ","),
	} {
		name, value, _ := strings.Cut(input, "=")
		if got, err := proposedValue(io.Discard, units.Of(name, "", ledger.Listing{}), name, value); err != nil || got != want {
			t.Errorf("%s: %q, %v; want %q", input, got, err, want)
		}
	}
	for input, want := range map[string]string{
		"escrow_debt_cap=0000": "your shell", "escrow_debt_cap=,000,000": "your shell", "escrow_debt_cap=": "your shell",
		"escrow_max_loan=1 BTC": "whole dollars", "escrow_max_loan=99.50": "whole dollars", "escrow_max_loan=50k": "whole dollars", "escrow_max_loan=25.000": "whole dollars",
		"escrow_ltv=60": "write 60%", "escrow_bonus=8": "write 8%",
		"escrow_guardians=abc": "key 1 is invalid", "escrow_guardians=" + keys[0] + "," + keys[0]: "key 2 is listed twice",
	} {
		name, value, _ := strings.Cut(input, "=")
		if got, err := proposedValue(io.Discard, units.Of(name, "", ledger.Listing{}), name, value); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %q, %v; want an error with %q", input, got, err, want)
		}
	}
}

// modelWithEscrows returns the model genesis with the members of a test cluster, with its block of escrow settings
// enabled, and then with the given replacements.
func modelWithEscrows(t *testing.T, replace ...string) (ledger.Genesis, error) {
	t.Helper()
	var model bytes.Buffer
	if err := (modelValues{networks: []string{"bitcoin", "ethereum"}}).write(&model); err != nil {
		t.Fatal(err)
	}
	keys := apitest.EscrowGuardians()
	text := regexp.MustCompile(`(?m)^# (Escrow\w+ = )`).ReplaceAllString(model.String(), "$1")
	text = strings.NewReplacer(replace...).Replace(text)
	text = strings.NewReplacer("KEY1", keys[2], "KEY2", keys[0], "KEY3", keys[1]).Replace(text)
	file := filepath.Join(t.TempDir(), "genesis.toml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	g, _, err := ReadAnyGenesis(file)
	if err != nil {
		return g, err
	}
	g.Epoch.Members = apitest.New(t).View().Epoch().Members
	for i := range g.Chains {
		g.Chains[i].Start = map[string]uint64{ledger.Bitcoin: 900_000, ledger.Ethereum: 23_000_000}[g.Chains[i].Name]
	}
	return g, CheckGenesis(g, "", "")
}

func TestTheModelGenesisCanEnableEscrowLoans(t *testing.T) {
	if g, err := MainNetworkModel(); err != nil || g.Params.EscrowQuorum != 0 || len(genesischeck.Warnings(g)) > 0 {
		t.Fatalf("the model itself: %v, %v", err, genesischeck.Warnings(g))
	}
	g, err := modelWithEscrows(t, "EscrowDebtCap = 100_000", "EscrowDebtCap = '$1,000,000'")
	if err != nil || len(genesischeck.Warnings(g)) > 0 {
		t.Fatal(err, genesischeck.Warnings(g))
	}
	var summary strings.Builder
	describeEpoch(&summary, g)
	for _, want := range []string{"at most $25,000 each and $1,000,000 in total", "LTV limit 60%, liquidation threshold 70%, liquidation bonus 8%", "at most 30% a year", "fixed at 9% a year", "2 of these guardians"} {
		if !strings.Contains(summary.String(), want) {
			t.Errorf("no %q in\n%s", want, &summary)
		}
	}
}

func TestMistakesInTheEscrowSettingsOfAGenesisAreNamed(t *testing.T) {
	for want, replace := range map[string][]string{
		"Params.EscrowGuardians: key 3 is invalid": {"KEY3", "KEY"},
		"EscrowGuardians and EscrowQuorum":         {"EscrowQuorum = 2", "EscrowQuorum = 1"},
		"write 60% as":                             {"EscrowLTV = '60%'", "EscrowLTV = 60"},
		"above the limit of $100000":               {"EscrowMaxLoan = 25_000", "EscrowMaxLoan = 250_000"},
		"must not also guard the bonds":            {"EscrowQuorum = 2", "EscrowQuorum = 2\nGuardians = ['KEY1']\nGuardianQuorum = 1"},
		"until a vote raises":                      {"EscrowDebtCap = 100_000", ""},
		"if one of them disappears":                {"EscrowQuorum = 2", "EscrowQuorum = 3"},
		"escrow loans stay off":                    {"EscrowQuorum = 2", "", "EscrowGuardians =", "#"},
	} {
		g, err := modelWithEscrows(t, replace...)
		got := strings.Join(genesischeck.Warnings(g), "\n")
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
