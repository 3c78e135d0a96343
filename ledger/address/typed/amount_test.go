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

// An ambiguous amount is rejected, never guessed.
func TestAmountIsRefusedWithItsCause(t *testing.T) {
	for in, cause := range map[string]string{
		"15,000": "could mean 15000 or 15.000,", "1,234": "could mean 1234 or 1.234,",
		"": "expected a number", ".": "expected a number", "1..": "expected a number", ".5": "such as 0.5", ",5": "such as 0.5", "1,": "expected a number", "-1": "expected a number", "+1": "expected a number", "1e6": "expected a number",
		"0x1": "expected a number", "1 5": "expected a number", "1,00,00": "expected a number", "1.000,00.0": "expected a number", "1 000,000,000": "expected a number", "5k": "expected a number", "max": "expected a number",
		"１００": "U+FF11", "100 USDC": "enter the amount in USDT", "$100": "enter the amount in USDT", "100 €": "enter the amount in USDT", "1 sat": "enter the amount in USDT",
		"1.0000001": "USDT has only 6 decimals", "340282366920938463463374607431768.211456": "too large", strings.Repeat("9", 99): "expected a number",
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
