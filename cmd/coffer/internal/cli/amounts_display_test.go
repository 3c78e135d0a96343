package cli

import (
	"math/big"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/coffer-network/coffer/node/api/client"
)

func TestAmountFormats(t *testing.T) {
	for _, tc := range []struct {
		units                 string
		decimals              uint8
		symbol                string
		down, up, full, typed string
	}{
		{"20000500000", 6, "USDT", "20,000.50", "20,000.50", "20,000.50", "20000.50"},
		{"999999999", 6, "USDT", "999.99", "1,000.00", "999.999999", "999.999999"},
		{"1234567000001", 6, "ckUSDC", "1,234,567.00", "1,234,567.01", "1,234,567.000001", "1234567.000001"},
		{"645000", 6, "USDT", "0.645", "0.645", "0.645", "0.645"},
		{"0", 6, "USDT", "0.00", "0.00", "0.00", "0.00"},
		{"100000000", 8, "BTC", "1.00", "1.00", "1.00", "1.00"},
		{"100000000001", 8, "BTC", "1,000.00000001", "1,000.00000001", "1,000.00000001", "1000.00000001"},
		{"1500000000000000001", 18, "ETH", "1.50", "1.50000001", "1.500000000000000001", "1.500000000000000001"},
		{"7", 18, "ETH", "0.000000000000000007", "0.000000000000000007", "0.000000000000000007", "0.000000000000000007"},
		{"-123456000000", 8, "BTC", "-1,234.56", "-1,234.56", "-1,234.56", "-1234.56"},
		{"1234", 0, "sat", "1,234", "1,234", "1,234", "1234"},
		{"max", 8, "BTC", "max", "max", "max", "max"},
	} {
		for i, format := range []func(string, uint8, string) string{Human, HumanUp, Unrounded, Exact} {
			want := []string{tc.down, tc.up, tc.full, tc.typed}[i] + " " + tc.symbol
			if got := format(tc.units, tc.decimals, tc.symbol); got != want {
				t.Errorf("format %d of %s: %q, want %q", i, tc.units, got, want)
			}
		}
	}
}

func TestDollarsAndPercentages(t *testing.T) {
	for _, tc := range [][2]string{
		{USD("123456999999"), "$1,234.56"}, {USDUp("123456000001"), "$1,234.57"}, {USDUp("123456000000"), "$1,234.56"},
		{USD("400000"), "$0.004"}, {USD("0"), "$0.00"}, {USD("-150000000"), "-$1.50"}, {USD(""), "–"},
		{Bps(7500), "75%"}, {Bps(10_000), "100%"}, {Bps(4001), "40.01%"}, {Bps(50), "0.5%"}, {Bps(0), "0%"},
		{Percent("32" + strings.Repeat("0", 24)), "3.20%"}, {Percent("1"), "<0.01%"}, {Percent("0"), "0.00%"}, {Percent(""), "–"},
		{Human("", 8, "BTC"), "–"},
		{CoinPrice("227272727"), "$2.272"}, {CoinPrice("1234"), "$0.00001234"}, {CoinPrice("5000012345678"), "$50,000.12"},
		{CoinPrice("99980001"), "$0.9998"}, {CoinPrice("0"), "$0.00"}, {CoinPrice(""), "–"}, {CoinPriceUp("99999000"), "$1.00"},
		{LiquidationPrice("62500065", "below"), "$0.6251"}, {LiquidationPrice("62509999", "above"), "$0.625"},
		{LiquidationPrice("62500065", ""), "$0.62500065"},
		{HumanSupplied("59999999", 8, "BTC"), "0.60 BTC"}, {HumanSupplied("59999996", 8, "BTC"), "0.59999996 BTC"},
		{HumanSupplied("99999998", 6, "USDT"), "100.00 USDT"}, {HumanSupplied("99", 8, "BTC"), "0.00000099 BTC"},
		{HumanSupplied("599999999999999999", 18, "ETH"), "0.60 ETH"},
	} {
		if tc[0] != tc[1] {
			t.Errorf("%q, want %q", tc[0], tc[1])
		}
	}
}

// Any amount that is shown can be pasted into a command. It is never zero, and is rounded only in
// the direction that its format promises.
func TestShownAmountsCanBePasted(t *testing.T) {
	rng := rand.New(rand.NewPCG(34, 1))
	power := func(n int) *big.Int { return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n)), nil) }
	for _, a := range []client.Asset{{Symbol: "USDT", Decimals: 6}, {Symbol: "BTC", Decimals: 8}, {Symbol: "SOL", Decimals: 9}, {Symbol: "ETH", Decimals: 18}} {
		for range 2_000 {
			n := big.NewInt(1 + rng.Int64N(power(1+rng.IntN(12)).Int64()))
			n.Mul(n, power(rng.IntN(int(a.Decimals)+4)))
			compare := func(format func(string, uint8, string) string) int {
				shown := format(n.String(), a.Decimals, a.Symbol)
				text, err := Units(shown, a)
				pasted, ok := new(big.Int).SetString(text, 10)
				if err != nil || !ok || pasted.Sign() == 0 {
					t.Fatalf("%s is shown as %q, which is read as %q: %v", n, shown, text, err)
				}
				return pasted.Cmp(n)
			}
			if compare(Human) > 0 || compare(HumanUp) < 0 || compare(Unrounded) != 0 || compare(Exact) != 0 {
				t.Fatalf("%s base units of %s are rounded the wrong way", n, a.Symbol)
			}
		}
	}
}

func TestUnits(t *testing.T) {
	usdt := client.Asset{Symbol: "USDT", Decimals: 6}
	for in, want := range map[string]string{
		"15000": "15000000000", "0.5": "500000", "000.100": "100000", "0": "0", "1.000001": "1000001", "1,5": "1500000", "1 000": "1000000000",
		"340282366920938463463374607431768.211455": "340282366920938463463374607431768211455",
	} {
		if got, err := Units(in, usdt); err != nil || got != want {
			t.Errorf("units(%s) = %s, %v; want %s", in, got, err, want)
		}
	}
	for _, in := range []string{"", ".", "1..", ".5", "-1", "+1", "1e6", "1,500", "1 00", "0x1", "1.0000001", "340282366920938463463374607431768.211456", "１"} {
		if got, err := Units(in, usdt); err == nil {
			t.Errorf("units(%q) = %s, want a refusal", in, got)
		}
	}
}

func TestScaled(t *testing.T) {
	for _, tc := range []struct {
		n        string
		digits   int
		decimals int
		want     string
	}{
		{"888888888888888888", 18, 2, "0.88"},
		{"5000000000000", 8, 2, "50000.00"},
		{"0", 8, 2, "0.00"},
		{"x", 8, 2, "–"},
	} {
		if got := Scaled(tc.n, tc.digits, tc.decimals); got != tc.want {
			t.Errorf("scaled(%s) = %s, want %s", tc.n, got, tc.want)
		}
	}
}
