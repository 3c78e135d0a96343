package ledger_test

import (
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/address"
	"github.com/coffer-network/coffer/ledger/internal/core"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

func bundled(kind Kind, body any) BundlePart { return BundlePart{Kind: kind, Body: Marshal(body)} }

func TestABundleEqualsItsParts(t *testing.T) {
	c := Running(t, UnderRules(NewestRules))
	apart := c.Apart()
	heights, clock := []HeightReport{{Chain: Bitcoin, Height: 300, Hash: "b"}}, Clock{Millis: c.State.Millis + 900}
	unknown := []FeeReport{{Chain: "nowhere"}}
	for i := range c.Keys {
		if code := c.Say(i, KindBundle, []BundlePart{bundled(KindHeight, heights), bundled(KindFee, unknown), bundled(KindClock, clock)}); code != Malformed {
			t.Errorf("a bundle with an invalid part: %s", code)
		}
		apart.Say(i, KindHeight, heights)
		apart.Say(i, KindClock, clock)
	}
	if c.State.Millis != clock.Millis || Frame(c.State) != Frame(apart.State) {
		t.Error("the bundles and their parts left different states")
	}
}

func TestBundlesThatAreRejected(t *testing.T) {
	clock := bundled(KindClock, Clock{Millis: StartMillis + core.DayMillis})
	height := bundled(KindHeight, []HeightReport{{Chain: Bitcoin, Height: 300}})
	for name, tc := range map[string]struct {
		version uint64
		parts   []BundlePart
	}{
		"under version 3": {3, []BundlePart{clock}},
		"empty":           {NewestRules, nil},
		"two clocks":      {NewestRules, []BundlePart{clock, clock}},
		"a pause":         {NewestRules, []BundlePart{clock, bundled(KindPause, Pause{Seconds: 60})}},
		"nested":          {NewestRules, []BundlePart{clock, bundled(KindBundle, []BundlePart{height})}},
		"too many":        {NewestRules, slices.Repeat([]BundlePart{height}, MaxBundleParts+1)},
	} {
		c := Running(t, UnderRules(tc.version))
		before := Frame(c.State)
		if code := c.Say(0, KindBundle, tc.parts); code != Malformed || Frame(c.State) != before {
			t.Errorf("%s: %s", name, code)
		}
	}
}

func TestScannedIsTheSecondLowestOfFour(t *testing.T) {
	c := Running(t, UnderRules(NewestRules))
	for _, step := range []struct {
		member       int
		report, want uint64
	}{{0, 1 << 40, 0}, {1, 150, 0}, {2, 170, 150}, {3, 160, 160}, {0, 0, 150}, {1, 120, 120}} {
		c.Say(step.member, KindScanned, []HeightReport{{Chain: Bitcoin, Height: step.report}})
		if got := c.State.Scanned(Bitcoin); got != step.want || c.State.Scanned(Ethereum) != 0 {
			t.Errorf("after %+v: %d", step, got)
		}
	}
	if code := Running(t, UnderRules(3)).Say(0, KindScanned, []HeightReport{{Chain: Bitcoin, Height: 1}}); code != Malformed {
		t.Errorf("under version 3: %s", code)
	}
}

func TestReconciliationAgreesDespiteAnOldGift(t *testing.T) {
	for _, tc := range []struct {
		version   uint64
		strangers []string
		want      string // "": no quorum
	}{
		{NewestRules, []string{"5000", "0", "5000"}, "5000"},
		{NewestRules, []string{"0", "999999", "0"}, "0"},
		{3, []string{"5000", "0", "5000"}, ""},
	} {
		c, _, _ := Lent(t, UnderRules(tc.version))
		k := c.Asked("btc")
		for i, sats := range tc.strangers {
			c.Say(i, KindBalance, BalanceFact{Asset: "btc", Asked: k.Asked, Height: k.Height, Block: "b", Amount: Num("100000000"), Strangers: Num(sats)})
		}
		if row := At(&c.State.Solvency, "btc"); (row.Open == nil) != (tc.want != "") || row.Open == nil && row.Unattributed.String() != tc.want {
			t.Errorf("%+v: %+v", tc, row)
		}
	}
}

func TestOutdatedTalliesExpire(t *testing.T) {
	NeedsRules(t, 4)
	c := OnFourChains(t)
	before := c.State.Tally.Len()
	recent := func(height uint64) RecentFact {
		return RecentFact{Chain: Solana, Height: height, Hash: address.SolanaAddress(SeedOf("block", int(height)))}
	}
	ahead := recent(c.Block + 1_000*RecentEvery)
	c.Say(0, KindRecent, ahead)
	for range 5 { // One member polls at another moment, and names a block that the others skip.
		c.Block += RecentEvery
		c.Say(0, KindRecent, recent(c.Block))
		c.Time(5_000)
	}
	if left := c.State.Tally.Len() - before; left != 1 || !c.State.Heard(IDOf(c.Keys[0]), KindRecent, ahead) {
		t.Errorf("%d tallies are left, but only that of a later block should be", left)
	}
	if c.Later(core.DayMillis - 2*core.HourMillis); c.State.Tally.Len() == 0 {
		t.Error("a tally expired within a day")
	}
	if c.Later(4 * core.HourMillis); c.State.Tally.Len() != 0 || At(&c.State.Seats, IDOf(c.Keys[0]).String()).Raised != 0 {
		t.Errorf("%d tallies are left after a day", c.State.Tally.Len())
	}
}

// Two members know an old gift and two do not. Which of them report first must not change the figure.
func TestAnOldGiftIsAnnouncedOnce(t *testing.T) {
	c, _, _ := Lent(t, UnderRules(NewestRules))
	var figures []string
	for _, members := range [][]int{{0, 1, 2}, {0, 2, 3}, {0, 1, 2}} {
		k := c.Asked("btc")
		for _, i := range members {
			c.Say(i, KindBalance, BalanceFact{
				Asset: "btc", Asked: k.Asked, Height: k.Height, Block: "b", Amount: Num("100000000"), Strangers: Num([]string{"5000", "5000", "0", "0"}[i]),
			})
		}
		figures = append(figures, At(&c.State.Solvency, "btc").Unattributed.String())
	}
	if figures[0] != figures[1] && figures[1] != figures[2] {
		t.Errorf("the unattributed amount is %v in turn, and each rise is an event", figures)
	}
}
