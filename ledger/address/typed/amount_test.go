package typed

import (
	"strings"
	"testing"
)

func TestAmountIsReadAsPeopleWriteIt(t *testing.T) {
	for in, want := range map[string]string{
		"15000": "15000000000", "0.5": "500000", "000.100": "100000", "0": "0", "1.000001": "1000001", "15.000": "15000000",
		"1.50000000": "1500000",
		"1,5":        "1500000", "0,5": "500000", "0,500": "500000", "1,2345": "1234500", "1234,567": "1234567000",
		"15,000.50": "15000500000", "15.000,50": "15000500000", "1,000,000": "1000000000000", "1.000.000": "1000000000000", "12,34,567.5": "1234567500000",
		"15 000": "15000000000", "15\u00a0000,5": "15000500000", "15\u202f000.5": "15000500000", "15'000.5": "15000500000", "15’000": "15000000000", "15_000": "15000000000",
		" 100\r\n": "100000000", "\"100\"": "100000000", "\ufeff100": "100000000",
		"100 USDT": "100000000", "100usdt": "100000000", "USDT 100": "100000000", "100 usdt.eth": "100000000",
		"340282366920938463463374607431768.211455": "340282366920938463463374607431768211455",
	} {
		if got, err := Amount(in, 6, "USDT", "usdt.eth"); err != nil || got != want {
			t.Errorf("Amount(%q) = %s, %v; want %s", in, got, err, want)
		}
	}
	for _, tc := range []struct {
		in, symbol string
		decimals   uint8
		want       string
	}{
		{"1500 sat", "BTC", 8, "1500"}, {"1,500,000 sats", "BTC", 8, "1500000"}, {"₿0.5", "BTC", 8, "50000000"},
		{"3 gwei", "ETH", 18, "3000000000"}, {"21 wei", "ETH", 18, "21"},
	} {
		if got, err := Amount(tc.in, tc.decimals, tc.symbol); err != nil || got != tc.want {
			t.Errorf("Amount(%q) = %s, %v; want %s", tc.in, got, err, tc.want)
		}
	}
}

// An amount that could be two is nobody's to guess.
func TestAmountIsRefusedWithItsCause(t *testing.T) {
	for in, cause := range map[string]string{
		"15,000": "15000 or 15.000?", "1,234": "1234 or 1.234?",
		"": "want digits", ".": "want digits", "1..": "want digits", ".5": "such as 0.5", ",5": "such as 0.5", "1,": "want digits", "-1": "want digits", "+1": "want digits", "1e6": "want digits",
		"0x1": "want digits", "1 5": "want digits", "1,00,00": "want digits", "1.000,00.0": "want digits", "1 000,000,000": "want digits", "5k": "want digits", "max": "want digits",
		"１００": "U+FF11", "100 USDC": "want it in USDT", "$100": "want it in USDT", "100 €": "want it in USDT", "1 sat": "want it in USDT",
		"1.0000001": "USDT has 6 decimals", "340282366920938463463374607431768.211456": "too large", strings.Repeat("9", 99): "want digits",
	} {
		if got, err := Amount(in, 6, "USDT"); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("Amount(%q) = %s, %v; want a refusal with %q", in, got, err, cause)
		}
	}
	if _, err := Amount("0.5 sat", 8, "BTC"); err == nil {
		t.Error("half a satoshi")
	}
}

func TestMax(t *testing.T) {
	for in, want := range map[string]bool{"max": true, "MAX": true, " Max\n": true, "'max'": true, "all": false, "": false, "maximum": false} {
		if IsMax(in) != want {
			t.Errorf("IsMax(%q) = %v", in, !want)
		}
	}
}
