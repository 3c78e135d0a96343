package plan

import (
	"slices"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

func TestHeightWaitsForTheReversalOfADeposit(t *testing.T) {
	c := running(t)
	f := c.Inflow(c.Open(plantest.WalletOf(t, 1)), "btc", "50000000", "block-1")
	c.All(ledger.KindInflow, f)
	attests := func(ahead uint64, block string, behind uint64, movedBy ...uint64) bool {
		o := chains.Observations{Tip: ledger.HeightReport{Height: f.Height + ahead}, Blocks: map[uint64]string{f.Height: block}, Behind: behind}
		for _, blocks := range movedBy {
			o.Inflows = []chains.Seen{{Fact: ledger.InflowFact{ID: f.ID, Height: f.Height + blocks}}}
		}
		return slices.Contains(kinds(c.plan(see(ledger.Bitcoin, o))), ledger.KindHeight)
	}
	for name, test := range map[string]struct{ got, want bool }{
		"in its block":                {attests(5, "block-1", 0), true},
		"missing, but not final yet":  {attests(4, "another", 0), true},
		"missing":                     {attests(5, "another", 0), false},
		"missing while catching up":   {attests(9, "another", 3), false},
		"moved, and not final there":  {attests(6, "another", 0, 2), false},
		"moved, and final there, too": {attests(7, "another", 0, 2), true},
	} {
		if test.got != test.want {
			t.Errorf("%s: the height is attested: %t", name, test.got)
		}
	}
	if c.All(ledger.KindReversed, ledger.ReversedFact{ID: f.ID, Block: f.Block}); !attests(5, "another", 0) {
		t.Error("the height is withheld after the reversal")
	}
}
