package plan

import (
	"slices"
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

func (c cluster) balances(w World) (out []ledger.BalanceFact) {
	w.Self = plantest.IDOf(c.Keys[0])
	for _, s := range Attestations(c.State, w) {
		if s.Kind == ledger.KindBalance {
			out = append(out, s.Body.(ledger.BalanceFact))
		}
	}
	return out
}

// A member attests its balance once, and only for the requested block. It requests a reconciliation only if a
// payment waits for one.
func TestPlanBalances(t *testing.T) {
	c, _ := paying(t)
	c.Tick(11_000)
	if row, _ := c.State.Solvency.Get("btc"); row.Open == nil {
		if got := c.balances(World{}); len(got) != 1 || got[0] != (ledger.BalanceFact{Asset: "btc"}) {
			t.Errorf("a payment waits: says %+v", got)
		}
	}
	k := c.AskNow("btc")
	if got := c.balances(World{}); len(got) != 0 {
		t.Errorf("asked, and nothing found: says %+v", got)
	}
	f := ledger.BalanceFact{Asset: "btc", Asked: k.Asked, Height: k.Height, Block: "b", Amount: fixed.New(7)}
	w := World{Balances: map[string]ledger.BalanceFact{"btc": f}}
	if got := c.balances(w); !slices.Equal(got, []ledger.BalanceFact{f}) {
		t.Errorf("found: says %+v", got)
	}
	c.Say(0, ledger.KindBalance, f)
	if got := c.balances(w); len(got) != 0 {
		t.Errorf("heard: says %+v", got)
	}
	c.AskNow("btc")
	if got := c.balances(w); len(got) != 0 {
		t.Errorf("for another check: says %+v", got)
	}
	idle := running(t)
	idle.Tick(11_000)
	if got := idle.balances(World{}); len(got) != 0 {
		t.Errorf("nothing waits: says %+v", got)
	}
}
