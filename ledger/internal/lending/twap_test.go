package lending

import (
	"testing"

	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/ledger/internal/core"
	"pgregory.net/rapid"
)

func TestTWAP(t *testing.T) {
	const start = 1_700_000_000_000
	for name, tc := range map[string]struct {
		past []PastRound
		now  uint64
		want string // empty if none
	}{
		"no round":                       {nil, start, ""},
		"no time under the first":        {[]PastRound{{start, n("5")}}, start, ""},
		"one price":                      {[]PastRound{{start, n("5")}}, start + 1, "5"},
		"weighted by time, rounded down": {[]PastRound{{start, n("10")}, {start + 1000, n("20")}}, start + 4000, "17"}, // 70/4
		"only thirty minutes count":      {[]PastRound{{start, n("1000")}, {start + 60_000, n("7")}}, start + 60_000 + twapMillis, "7"},
		"the one it began with counts":   {[]PastRound{{start, n("1800")}, {start + 60_000, n("0")}}, start + twapMillis + 59_000, "1"},
		"the largest price":              {[]PastRound{{start, fixed.MustParse("340282366920938463463374607431768211455")}}, start + 2*twapMillis, "340282366920938463463374607431768211455"},
	} {
		got, ok := twap(tc.past, tc.now)
		if ok != (tc.want != "") || ok && got != n(tc.want) {
			t.Errorf("%s: %s %v, want %q", name, got, ok, tc.want)
		}
	}
}

// The retained samples give the same average as all samples would, as long as rounds are 15 s or longer,
// and never exceed their bound.
func TestTWAPForgetsNothingItNeeds(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		now := uint64(1_700_000_000_000)
		var kept, all []PastRound
		for range rapid.IntRange(1, 300).Draw(t, "rounds") {
			now += rapid.Uint64Range(15_130, 400_000).Draw(t, "gap")
			p := core.Price{Low: fixed.New(rapid.Uint64Range(1, 1<<40).Draw(t, "price")), Millis: now}
			kept, all = KeepRound(kept, p), append(all, PastRound{now, p.Low})
			at := now + rapid.Uint64Range(0, 20_000).Draw(t, "then")
			a, ok := twap(kept, at)
			b, okAll := twap(all, at)
			if a != b || ok != okAll || len(kept) > MaxPastRounds {
				t.Fatalf("%s %v of %d kept, %s %v of all", a, ok, len(kept), b, okAll)
			}
		}
	})
}
