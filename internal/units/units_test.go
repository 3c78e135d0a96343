package units

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/display"
)

var listing = ledger.Listing{Assets: []ledger.AssetParam{
	{ID: "btc", Symbol: "BTC", Decimals: 8, Chain: "btc"},
	{ID: "eth", Symbol: "ETH", Decimals: 18, Chain: "eth"},
	{ID: "icp", Symbol: "ICP", Decimals: 8, Chain: "icp"},
	{ID: "ltc", Symbol: "LTC", Decimals: 8, Chain: "ltc"},
	{ID: "sol", Symbol: "SOL", Decimals: 9, Chain: "sol"},
	{ID: "usdt.eth", Symbol: "USDT", Decimals: 6, Chain: "eth", Token: "0x1", Stable: true},
}}

func isNumber(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t == reflect.TypeFor[fixed.Int]() || reflect.Zero(t).CanUint() || reflect.Zero(t).CanInt()
}

func TestEveryNumberHasAUnit(t *testing.T) {
	fields := map[string]bool{"GasWindow": true} // Only a vote can set it.
	var visit func(reflect.Type)
	visit = func(of reflect.Type) {
		for field := range of.Fields() {
			switch kind := field.Type.Kind(); {
			case isNumber(field.Type):
				fields[field.Name] = true
			case kind == reflect.Struct:
				visit(field.Type)
			case kind == reflect.Slice && field.Type.Elem().Kind() == reflect.Struct:
				visit(field.Type.Elem())
			}
		}
	}
	visit(reflect.TypeFor[ledger.Genesis]())
	for name := range fields {
		if table[name] == nil {
			t.Errorf("the genesis field %s has no unit", name)
		}
	}
	for name := range table {
		if !fields[name] {
			t.Errorf("%s is not a number in a genesis", name)
		}
	}

	limits := ledger.ChainParam{Name: "eth"}.FeeLimits()
	limits.GasWindow = 1
	for _, p := range append(append(new(ledger.Params).Settings(), new(ledger.PoolParam).Settings()...), limits.Settings()...) {
		if hasUnit := Of(p.Name, "eth", listing).Kind != 0; hasUnit != IsBare(p.Text()) {
			t.Errorf("the parameter %s is a %T, and has a unit: %t", p.Name, p.To, hasUnit)
		}
	}
}

func TestWhatIsShownIsReadBack(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	values := []uint64{0, 1, 60, 1_000, 1_500, 10_000, 10_500, 20_000, 21_000, 86_400, 1_000_000, 2_592_000_000}
	for range 50 {
		values = append(values, random.Uint64N(10<<random.IntN(29)))
	}
	for name, define := range table {
		for _, owner := range []string{"btc", "eth", "icp", "ltc", "sol", "usdt.eth", "unlisted"} {
			u := define(owner, listing)
			for _, n := range values {
				want := strconv.FormatUint(n, 10)
				if got, err := u.Read(u.Show(want)); err != nil || got != want {
					t.Fatalf("%s of %s: %s is shown as %q, and read as %q, %v", name, owner, want, u.Show(want), got, err)
				}
			}
		}
	}
	for _, a := range listing.Assets {
		for _, n := range values {
			if want, _ := display.Amount(fmt.Sprint(n), a.Decimals, a.Symbol, display.Unrounded); Coin(a).ShowUint(n) != want {
				t.Fatalf("%q differs from the API's %q", Coin(a).ShowUint(n), want)
			}
		}
	}
}

func TestSpellings(t *testing.T) {
	for _, tc := range []struct{ name, owner, typed, value, shown string }{
		{"LoanWindowSeconds", "", "24h", "86400", "1 day"},
		{"attempt_millis", "", "90 s", "90000", "90 seconds"},
		{"ltv", "btc", "65%", "6500", "65%"},
		{"ltv", "btc", "65", "65", "0.65%"},
		{"Bonus", "btc", "5%", "10500", "5%"},
		{"cap_hour_bps", "btc", "0%", "0", "no cap"},
		{"SupplyCap", "btc", "5 BTC", "500000000", "5.00 BTC"},
		{"supply_cap", "usdt.eth", "2,000,000 usdt", "2000000000000", "2,000,000.00 USDT"},
		{"Float", "eth", "50 ETH", "50000000000000000000", "50.00 ETH"},
		{"min_rate", "btc", "1.5 sat/vB", "1500", "1.50 sat/vB"},
		{"min_rate", "ltc", "10 sat/vB", "10000", "10.00 litoshi/vB"},
		{"max_rate", "eth", "500 gwei", "500000000000", "500.00 gwei"},
		{"min_tip", "sol", "0.001 SOL", "1000000", "0.001 SOL"},
		{"Gas", "usdt.eth", "100,000 gas", "100000", "100,000 gas"},
		{"Gas", "icp", "0.0001 ICP", "10000", "0.0001 ICP"},
		{"target_hf", "", "2", "2000000000000000000", "2.00"},
		{"target_hf", "", "1100000000000000000", "1100000000000000000", "1.10"},
		{"EscrowMaxLoan", "", "$25,000", "25000", "$25,000"},
	} {
		u := Of(tc.name, tc.owner, listing)
		if got, err := u.Read(tc.typed); err != nil || got != tc.value || u.Show(got) != tc.shown {
			t.Errorf("%+v: read as %q, %v, and shown as %q", tc, got, err, u.Show(got))
		}
	}
}

// Reword depends on the ledger's wording, so this test provokes a message for every bounded parameter.
func TestNoBoundStaysInTheLedgersUnit(t *testing.T) {
	bare := regexp.MustCompile(`\bbps\b|[0-9] (s|ms|sats)\b|\b(is|between|and|most|least) [1-9][0-9]*($|, | and)`)
	messages := 0
	check := func(name, owner string, err error) {
		if err == nil || Of(name, owner, listing).Kind <= Count {
			return
		}
		messages++
		if got := Reword(err.Error(), listing); bare.MatchString(got) || Reword(got, listing) != got {
			t.Errorf("%s: %s", name, got)
		}
	}
	one := fixed.New(1)
	for _, value := range []string{"0", "1", "9900", "9000000000000000000"} {
		for i := range new(ledger.Params).Settings() {
			p := ledger.DefaultParams()
			p.EscrowGuardians, p.EscrowQuorum = []string{"79be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f81798"}, 1
			p.EscrowLTV, p.EscrowLT, p.EscrowBonus, p.EscrowRateBps = 6_000, 7_000, 10_800, 3_000
			if s := p.Settings()[i]; s.Set(value) {
				check(s.Name, "", p.Validate())
			}
		}
		for i := range new(ledger.PoolParam).Settings() {
			p := ledger.PoolParam{Opt: 8_000, S2: 6_000, LT: 8_000, Bonus: 10_500, MinSupply: one, MinBorrow: one, MinWithdraw: one}
			if s := p.Settings()[i]; s.Set(value) {
				check(s.Name, "btc", p.Validate())
			}
		}
		for _, chain := range []string{"btc", "eth", "ltc", "sol"} {
			for _, name := range []string{"min_rate", "max_rate", "min_tip", "float", "gas_window"} {
				l := ledger.ChainParam{Name: chain, MinRate: 9_900, MaxRate: 5, MinTip: 1}.FeeLimits()
				l.GasWindow = 21_000
				check(name, chain, l.Check())
				check(name, chain, l.Change(ledger.Change{Pool: chain, Name: name, Value: value}))
			}
		}
	}
	if messages < 100 {
		t.Errorf("only %d messages were checked", messages)
	}
}

func TestRewordKeepsOtherNumbers(t *testing.T) {
	for _, message := range []string{
		"chain ltc: the finality depth (Final) is 3 blocks, but must be between 24 and 72",
		"the sweep multiple (SweepMultiple) is 5000, but must be between 1 and 1000",
		"the floors of outflow caps (CapHourFloor, CapDayFloor) need protocol version 4",
		"chain base: further EVM networks need protocol version 4, but the version is 3",
		"asset icp: its Gas is 1, but the ICP ledger's transfer fee is 10000 base units, so fee quotes would be too low",
		"asset eth: its Gas is 5, but a transfer of ether uses 21000, and a transfer of a token uses more",
	} {
		if got := Reword(message, listing); strings.ReplaceAll(got, " blocks", "") != strings.ReplaceAll(message, " blocks", "") {
			t.Errorf("%q became %q", message, got)
		}
	}
}
