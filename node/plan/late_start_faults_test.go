package plan_test

import (
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

func TestOldGiftDoesNotDependOnWhoAnswersFirst(t *testing.T) {
	c := plantest.Running(t)
	c.All(ledger.KindInflow, c.Inflow(c.Open(plantest.WalletOf(t, 1)), "btc", "1000000", "b"))
	c.Mine()
	gifts := []uint64{5_000, 5_000, 0, 0} // two old followers and two late ones
	var got []fixed.Int
	for _, order := range [][]int{{0, 1, 2, 3}, {3, 2, 1, 0}, {0, 1, 2, 3}} {
		c.Tick(61_000)
		k := c.AskNow("btc")
		for _, member := range order {
			held := chains.Held{Block: "b", Amount: fixed.New(1_000_000), Strangers: fixed.New(gifts[member])}
			c.Say(member, ledger.KindBalance, plan.BalanceOf("btc", k, held))
		}
		row, _ := c.State.Solvency.Get("btc")
		got = append(got, row.Unattributed)
	}
	if got[0] != got[1] || got[1] != got[2] {
		t.Errorf("three reconciliations of the same custody give %v unattributed, and each rise emits an event", got)
	}
}
