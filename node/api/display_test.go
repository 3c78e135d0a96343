package api

import (
	"strings"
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

func TestReasonsAreWorded(t *testing.T) {
	for reason, want := range map[string]string{
		"":                             "",
		"HOLD: no-payment ab12":        "HOLD: transaction ab12 succeeded but does not contain the expected transfer",
		"HALT: unplanned-spend ab a:0": "HALT: transaction ab, which the cluster never planned, spent a:0",
		"btc: insolvent: short-of-its-book 9 8 1 7 6 2 5 4": "btc: insolvent: at block 9, custody holds 8 (including 1 not yet recorded) and 7 was being paid out; " +
			"the ledger records 6, plus 2 unattributed: 5 missing, of which 4 may still be in transit (all in base units)",
		"BROKEN: struck": "BROKEN: the operators skipped a log entry",
		// These reasons are already text.
		"BROKEN: plan":                          "BROKEN: plan",
		"HALT: btc forked beyond finality":      "HALT: btc forked beyond finality",
		"vote: struck":                          "vote: struck",
		"btc: vote: forked btc":                 "btc: vote: forked btc",
		"HOLD: foreign spend of a:0":            "HOLD: foreign spend of a:0",
		"insolvent: at block 9: 5 missing: yes": "insolvent: at block 9: 5 missing: yes",
	} {
		if got := worded(reason); got != want {
			t.Errorf("%q is shown as %q, want %q", reason, got, want)
		}
	}
	for word, format := range causes {
		if about := strings.Repeat(" x", strings.Count(format, "%s")); worded("HALT: "+word+about) == "HALT: "+word+about {
			t.Errorf("%s has no words", word)
		}
	}
}
