package ledger_test

import (
	"fmt"
	"slices"
	"testing"

	. "github.com/coffer-network/coffer/ledger"
	. "github.com/coffer-network/coffer/ledger/internal/ledgertest"
)

// The threshold of btc starts at 8000. A cut waits for 7 days, and then takes a step each day.
func TestThresholdCutsPredictTheSteps(t *testing.T) {
	const hour = 3_600
	type vote struct {
		value     string
		thenHours int
	}
	for name, votes := range map[string][]vote{
		"one step":                     {{"7950", 0}},
		"whole steps":                  {{"7600", 0}},
		"a partial last step":          {{"7750", 0}},
		"a lower target while it runs": {{"7700", 36}, {"7500", 0}},
		"a lower target after a gap":   {{"7850", 120}, {"7600", 0}},
		"soon after another cut":       {{"7900", 12}, {"7700", 156}},
	} {
		for version := uint64(1); version <= LatestRules(); version++ {
			t.Run(fmt.Sprint(name, "/", version), func(t *testing.T) {
				c := NewCluster(t, UnderRules(version))
				c.Tick(1000)
				for _, v := range votes {
					c.Carried(SetProposal("btc", "lt", v.value))
					for range v.thenHours / 12 {
						leap(c, 12*hour)
					}
				}
				threshold := func() uint64 { return At(&c.State.Pools, "btc").Param.LT }
				var steps []uint64
				predicted := map[uint64][]ThresholdCut{}
				for c.State.Ballots.Len() > 0 {
					predicted[c.State.Millis] = c.State.ThresholdCuts()
					before := threshold()
					if leap(c, 12*hour); threshold() != before {
						steps = append(steps, c.State.Millis)
					}
				}
				if len(steps) == 0 {
					t.Fatal("the threshold did not fall")
				}
				for at, got := range predicted {
					var want []ThresholdCut
					if next, _ := slices.BinarySearch(steps, at+1); next < len(steps) {
						want = []ThresholdCut{{Pool: "btc", TargetBps: threshold(), NextMillis: steps[next], LastMillis: slices.Max(steps)}}
					}
					if !slices.Equal(got, want) {
						t.Errorf("at %d: predicted %+v, but the ledger did %+v", at, got, want)
					}
				}
			})
		}
	}
}

func TestThresholdCutsIgnoreOtherBallots(t *testing.T) {
	c := young(t)
	c.Propose(0, SetProposal("btc", "lt", "7600"))
	c.Carried(SetProposal("btc", "ltv", "7000"))
	c.Carried(SetProposal("btc", "lt", "8200"))
	leap(c, 86_400)
	c.Carried(SetProposal("btc", "lt", "8100")) // It becomes a cut with too short a delay, and is announced when it gets a longer one.
	for day := range 2 {
		if cuts := c.State.ThresholdCuts(); cuts != nil {
			t.Errorf("day %d: %+v", day, cuts)
		}
		leap(c, 86_400)
	}
	if lt := At(&c.State.Pools, "btc").Param.LT; lt != 8200 {
		t.Errorf("the threshold is %d", lt)
	}
}

func TestThresholdCutsAllowForCorrections(t *testing.T) {
	for _, version := range []uint64{4, NewestRules} {
		for _, correction := range []string{"6500", "7500", "7950", "8100"} {
			c := votingCluster(t, version)
			c.Carried(SetProposal("btc", "lt", "7000"))
			c.Tick(voteDay)
			c.Carried(SetProposal("btc", "lt", correction))
			told := bitcoinParams(c).LT
			for _, cut := range c.State.ThresholdCuts() {
				told = cut.TargetBps
			}
			if lowest := finishBallots(c); told != lowest {
				t.Errorf("version %d, corrected to %s: announced %d, but reached %d", version, correction, told, lowest)
			}
		}
	}
}

func TestInvalidCorrectionDoesNotHideACut(t *testing.T) {
	c := votingCluster(t, 5)
	c.Carried(SetProposal("btc", "lt", "6000"))
	later := SetProposal("btc", "cap_hour", "500000000")
	later.Changes = append(later.Changes, Change{Pool: "btc", Name: "lt", Value: "7900"})
	c.Carried(later)
	c.Carried(SetProposal("btc", "cap_day", "100000000")) // The correction's hourly cap is now invalid.
	c.Tick(6 * voteDay)
	told := c.State.ThresholdCuts()
	if lowest := finishBallots(c); len(told) != 1 || told[0].TargetBps != lowest {
		t.Errorf("announced %+v on day 6, but the threshold fell to %d", told, lowest)
	}
}
