package api

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/fixed"
)

func TestNumbersInSentences(t *testing.T) {
	for _, tc := range []struct{ got, want string }{
		{readableAmount("20000500000", 6, "USDT"), "20,000.50 USDT"},
		{readableAmount("1000000000000", 6, "USDT"), "1,000,000.00 USDT"},
		{readableAmount("100000000", 6, "USDT"), "100.00 USDT"},
		{readableAmount("1", 18, "ETH"), "0.000000000000000001 ETH"},
		{readableAmount("0", 8, "BTC"), "0.00 BTC"},
		{readableAmount("1200", 0, "base units"), "1,200 base units"},
		{plainAmount("20000500000", 6, "USDT"), "20000.5 USDT"},
		{plainAmount("20000000000", 6, "USDT"), "20000 USDT"},
		{dollars(fixed.New(6_000_000_000_000)), "$60,000.00"},
		{dollars(fixed.New(99_980_000)), "$0.9998"},
		{dollarsDown(fixed.New(123_456_999_999)), "$1,234.56"},
		{dollarsUp(fixed.New(123_456_000_001)), "$1,234.57"},
		{dollarsUp(fixed.New(123_456_000_000)), "$1,234.56"},
		{dollarsDown(fixed.New(1)), "$0.00000001"},
		{percent(7500), "75%"},
		{percent(8250), "82.5%"},
		{percent(10_000), "100%"},
		{percent(5), "0.05%"},
		{percent(0), "0%"},
	} {
		if tc.got != tc.want {
			t.Errorf("got %q, want %q", tc.got, tc.want)
		}
	}
}
