package lending

import "testing"

func TestRecordedWriteOffOfEarlierRulesIgnoresSupplyThatIsNoCollateral(t *testing.T) {
	legs := []Leg{{Supply: n("5"), Low: n("1")}, {Debt: n("9"), High: n("1")}}
	for want, lost := range map[string]BadDebt{"0": {Debt: n("9")}, "5": {Debt: n("4"), Shares: n("4")}} {
		if b, err := recordedBacking(legs, []BadDebt{lost}); err != nil || b.Supply != n(want) {
			t.Errorf("%+v: a backing of %s, want %s: %v", lost, b.Supply, want, err)
		}
	}
}
