package main

import (
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/datadir"
)

// lendingGenesis has sorted assets and pools.
func lendingGenesis() ledger.Genesis {
	g := testGenesis()
	g.Chains = append([]ledger.ChainParam{{Name: "btc", CAIP2: "bip122:0f9188f13cb7b2c71f2a335e3a4fc328", Start: 1_234_567, Final: 6, BlockSubsidy: 1, MinRate: 1, MaxRate: 2}}, g.Chains...)
	g.Assets = []ledger.AssetParam{
		{ID: "btc", Symbol: "BTC", Decimals: 8, Chain: "btc"},
		{ID: "eth", Symbol: "ETH", Decimals: 18, Chain: "eth", Gas: 21_000},
		{ID: "usdt.eth", Symbol: "USDT", Decimals: 6, Chain: "eth", Token: "0x71C7656EC7ab88b098defB751B7401B5f6d8976F", Gas: 90_000},
	}
	for _, a := range g.Assets {
		g.Pools = append(g.Pools, ledger.PoolParam{
			Asset: a.ID, Opt: 8_000, S1: 400, S2: 6_000, RF: 1_000, LTV: 7_500, LT: 8_000, Bonus: 10_500, LiqFee: 1_000, CapHourBps: 500, CapDayBps: 2_000,
			MinSupply: fixed.New(1), MinBorrow: fixed.New(1), MinWithdraw: fixed.New(1),
		})
	}
	return g
}

// made returns the genesis that a text produces.
func made(t *testing.T, text string) (ledger.Genesis, error) {
	t.Helper()
	dir, file := t.TempDir(), tempFile(t, "genesis.toml", text)
	if _, err := genesisCmd(t, "--from", file, "--dir", dir); err != nil {
		return ledger.Genesis{}, err
	}
	return datadir.LoadGenesis(dir)
}

func genesisText(t *testing.T, g ledger.Genesis) string {
	t.Helper()
	dir := t.TempDir()
	saveGenesis(t, dir, g)
	return genesisOutput(t, "--dir", dir)
}

// The usual ways of editing the text all produce the same genesis.
func TestGenesisTextAsOperatorsWriteIt(t *testing.T) {
	g := lendingGenesis()
	text := genesisText(t, g)
	swap := func(old, new string) func(string) string {
		return func(s string) string {
			if !strings.Contains(s, old) {
				t.Fatalf("the text has no %q:\n%s", old, s)
			}
			return strings.ReplaceAll(s, old, new)
		}
	}
	for name, edit := range map[string]func(string) string{
		"as it is":                func(s string) string { return s },
		"a ratio":                 swap("LTV = 7500", `LTV = "75 %"`),
		"without the blank":       swap("LTV = 7500", `LTV = '75%'`),
		"with a non-breaking one": swap("LTV = 7500", "LTV = \"75\u00a0%\""),
		"with decimals":           swap("LTV = 7500", `LTV = "75.00 %"`),
		"another ratio":           swap("RF = 1000", `rf = "10%"`),
		"a bonus":                 swap("Bonus = 10500", `Bonus = "5%"`),
		"a bonus with the whole":  swap("Bonus = 10500", `Bonus = "105 %"`),
		"several on the way": func(s string) string {
			return swap("Opt = 8000", `Opt = "80 %" # "x`)(swap("LT = 8000", `LT = "80%"`)(s))
		},
		"a duration":                 swap("LoanWindowSeconds = 86400", "LoanWindowSeconds = '24h'"),
		"a duration in milliseconds": swap("AttemptMillis = 300000", `AttemptMillis = "5 minutes"`),
		"an amount in a subunit":     func(s string) string { return strings.Replace(s, "MinSupply = '1'", "MinSupply = '1 sat'", 1) },
		"no cap":                     swap("SupplyCap = '0'", "SupplyCap = 'none'"),
		"a token in small letters": func(s string) string {
			return strings.ReplaceAll(s, g.Assets[2].Token, strings.ToLower(g.Assets[2].Token))
		},
		"a height in quotes":          swap("Start = 1234567", "Start = '1234567'"),
		"a height with commas":        swap("Start = 1234567", `Start = " 1,234,567"`),
		"a height in hex":             swap("Start = 1234567", "Start = '0x12d687'"),
		"a byte-order mark":           func(s string) string { return "\ufeff" + s },
		"Windows line ends":           func(s string) string { return strings.ReplaceAll(s, "\n", "\r\n") },
		"non-breaking blanks outside": func(s string) string { return strings.ReplaceAll(s, " = ", "\u00a0= ") },
		"assets in another order": func(s string) string {
			parts := strings.SplitAfterN(s, "[[Assets]]", 3)
			last, rest, _ := strings.Cut(parts[2], "[[Pools]]")
			first := strings.TrimSuffix(parts[1], "[[Assets]]")
			return parts[0] + last + "[[Assets]]" + first + "[[Pools]]" + rest
		},
	} {
		got, err := made(t, edit(text))
		if err != nil || got.Hash() != g.Hash() {
			t.Errorf("%s: another genesis, %v", name, err)
		}
	}
}

func TestGenesisTextIsRefusedWithLineKeyAndCause(t *testing.T) {
	text := genesisText(t, lendingGenesis())
	for name, tc := range map[string]struct {
		old, new string
		causes   []string
	}{
		"a ratio without quotes":    {"LTV = 7500", "LTV = 75 %", []string{"line ", "(LTV)", `"75 %"`}},
		"a quoted number":           {"LTV = 7500", `LTV = "75"`, []string{"line ", "(LTV)", "7500"}},
		"a ratio finer than known":  {"LTV = 7500", `LTV = "75.001 %"`, []string{"(LTV)", "at most two decimals"}},
		"a bonus of two meanings":   {"Bonus = 10500", `Bonus = "100 %"`, []string{"10000 for no bonus"}},
		"a height that is none":     {"Start = 1234567", "Start = '1234.5'", []string{"(Start)", "expected a block height"}},
		"another number in quotes":  {"Final = 6", "Final = '6'", []string{"(Final)", "without quotes"}},
		"too many decimals":         {"Decimals = 8", "Decimals = 800", []string{"line ", "(Decimals)", "0 to 255"}},
		"an amount with a point":    {"MinSupply = '1'", "MinSupply = '0.5'", []string{"(MinSupply)", "base units"}},
		"a fraction":                {"LTV = 7500", "LTV = 0.65", []string{"line ", "(LTV)", "write a percentage, such as '65%'"}},
		"a duration without quotes": {"LoanWindowSeconds = 86400", "LoanWindowSeconds = 24h", []string{"(LoanWindowSeconds)", "in quotes, such as '24h'"}},
		"a quoted bare duration":    {"LoanWindowSeconds = 86400", "LoanWindowSeconds = '24'", []string{"(LoanWindowSeconds)", "unit of time"}},
		"another asset's amount":    {"MinSupply = '1'", "MinSupply = '1 ETH'", []string{"(MinSupply)", "enter the amount in BTC"}},
		"a cap of zero coins":       {"SupplyCap = '0'", "SupplyCap = '0 BTC'", []string{"(SupplyCap)", "means no cap"}},
		"a ratio out of bounds":     {"RF = 1000", "RF = '120%'", []string{"pool btc", "is 120%, but must be at most 50%"}},
		"a period out of bounds":    {"SetSeconds = 172800", "SetSeconds = '31d'", []string{"Params.SetSeconds", "is 31 days, but must be between 1 second and 30 days"}},
		"typographic quotes":        {"Name = 'test'", "Name = “test”", []string{"line ", "(Name)", "U+201C"}},
		"another code page":         {"Brand = 'test'", "Brand = 't\xe9st'", []string{"line ", "0xe9", "UTF-8"}},
		"an asset twice":            {"ID = 'usdt.eth'", "ID = 'btc'", []string{"asset btc is listed twice"}},
		"a wrong token":             {"0x71C7", "0x71c7", []string{"asset usdt.eth: token", "checksum"}},
		"a period without a value":  {"RoundSeconds = 15", "RoundSeconds = 0", []string{"Params.RoundSeconds is missing or 0; the usual value is 15"}},
	} {
		if !strings.Contains(text, tc.old) {
			t.Fatalf("%s: the text has no %q:\n%s", name, tc.old, text)
		}
		_, err := made(t, strings.Replace(text, tc.old, tc.new, 1))
		for _, want := range tc.causes {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v, want %q", name, err, want)
			}
		}
	}
}

func TestPrintedGenesisKeepsTheFloorsOfCaps(t *testing.T) {
	g := lendingGenesis()
	g.Version, g.Pools[0].CapDayFloor = ledger.NewestRules, fixed.New(120_000_000)
	text := genesisText(t, g)
	if got, err := made(t, text); err != nil || got.Hash() != g.Hash() || strings.Count(text, "Floor") != 1 {
		t.Errorf("want the same genesis, and only the floor that is set: %v\n%s", err, text)
	}
}
