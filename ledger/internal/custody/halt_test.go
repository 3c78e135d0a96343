package custody

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/internal/core"
)

// These are the texts that release 6dae4d2 wrote into states and events.
func TestSentencesOfTheFirstRules(t *testing.T) {
	old, now := &State{Env: core.Env{Version: 1}}, &State{Env: core.Env{Version: 2}}
	for _, c := range []struct {
		word  string
		about []string
		first string
		since string
	}{
		{core.CauseForeignSpend, []string{"a:0"}, "foreign spend of a:0", "foreign-spend a:0"},
		{core.CauseNoPayment, []string{"tx"}, "success without the expected payment in tx", "no-payment tx"},
		{core.CauseAnchorUndone, []string{"a:0"}, "the anchor a:0 is undone", "anchor-undone a:0"},
		{core.CauseAnchorConsumed, []string{"tx"}, "its anchor was consumed by tx", "anchor-consumed tx"},
		{core.CauseDepositUndone, []string{"a:0"}, "deposit a:0 is undone, and what spent it is final", "deposit-undone a:0"},
		{core.CauseForked, []string{"btc"}, "btc forked beyond finality", "forked btc"},
		{core.CauseUnplanned, []string{"tx", "a:0"}, "transaction tx, which was never planned, consumed a:0", "unplanned-spend tx a:0"},
		{core.CauseStruck, nil, "struck out by operators", "struck"},
		{core.CauseShort, []string{"9", "8", "0", "7", "6", "0", "5", "4"},
			"at block 9 custody holds 8 and 7 was leaving, the books have 6: 5 missing, of which 4 may be under way", "short-of-its-book 9 8 0 7 6 0 5 4"},
		{core.CauseShort, []string{"9", "8", "1", "7", "6", "2", "5", "4"},
			"at block 9 custody holds 8, 1 of it not counted yet and 7 was leaving, the books have 6 and 2 beside them was nobody's: 5 missing, of which 4 may be under way",
			"short-of-its-book 9 8 1 7 6 2 5 4"},
	} {
		if got := old.Cause(c.word, c.about...); got != c.first {
			t.Errorf("version 1: %q, want %q", got, c.first)
		}
		if got := now.Cause(c.word, c.about...); got != c.since {
			t.Errorf("version 2: %q, want %q", got, c.since)
		}
	}
}
