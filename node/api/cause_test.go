package api

import (
	"strings"
	"testing"
)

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
