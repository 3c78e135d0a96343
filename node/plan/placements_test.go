package plan_test

import (
	"slices"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// withRoomForCustodians returns a cluster whose Bitcoin pool has 1 BTC.
func withRoomForCustodians(t *testing.T) *plantest.Cluster {
	c := plantest.Running(t, plantest.WithCustodians)
	c.FundFloats()
	c.All(ledger.KindInflow, c.Inflow(c.Open(plantest.WalletOf(t, plantest.LenderSeed)), "btc", "100000000", "b"))
	c.Mine()
	return c
}

func TestKeptCoins(t *testing.T) {
	c := withRoomForCustodians(t)
	id, payout := c.TakeCustody(plantest.WalletOf(t, plantest.HolderSeed))
	want := func(what string, head, behind uint64, coins ...string) {
		t.Helper()
		if got := plan.KeptCoins(c.State, chains.Observations{Head: ledger.HeightReport{Height: head}, Behind: behind}); !slices.Equal(got, coins) {
			t.Errorf("%s: looks up %v, want %v", what, got, coins)
		}
	}
	want("before the payout is final", 1_000, 0)

	c.SettleBitcoin(payout)
	p := c.Placement(id, ledger.PlacementKept)
	want("at the ledger's height", p.Kept, 0, p.Outpoint)
	want("much later", p.Kept+1_000, 0, p.Outpoint)
	want("with a chain node that is behind", p.Kept-1, 0)
	want("while the follower catches up", p.Kept, 1)

	c.All(ledger.KindPlacementSpent, ledger.PlacementSpent{Account: id, Outpoint: p.Outpoint})
	want("after the recall", p.Kept, 0)
}

func TestMembersAttestASpentCoinOnce(t *testing.T) {
	c := withRoomForCustodians(t)
	honest, payout := c.TakeCustody(plantest.WalletOf(t, 3))
	c.SettleBitcoin(payout)
	thief, payout := c.TakeCustody(plantest.WalletOf(t, 4))
	c.SettleBitcoin(payout)
	spent := ledger.PlacementSpent{Account: thief, Outpoint: c.Placement(thief, ledger.PlacementKept).Outpoint}
	want := func(what string, self ledger.MemberID, coin string, facts ...ledger.PlacementSpent) {
		t.Helper()
		var got []ledger.PlacementSpent
		for _, s := range plan.Attestations(c.State, plan.World{Self: self, CaughtUp: true, SpentCoins: []string{coin}}) {
			if s.Kind == ledger.KindPlacementSpent {
				got = append(got, s.Body.(ledger.PlacementSpent))
			}
		}
		if !slices.Equal(got, facts) {
			t.Errorf("%s: attests %v, want %v", what, got, facts)
		}
	}
	want("a coin of no placement", plantest.IDOf(c.Keys[0]), payout.Anchor)
	want("a node without a seat", ledger.MemberID{1}, spent.Outpoint)
	for i, key := range c.Keys[:3] {
		c.Placement(thief, ledger.PlacementKept)
		want("the first time", plantest.IDOf(key), spent.Outpoint, spent)
		c.Say(i, ledger.KindPlacementSpent, spent)
		want("the second time", plantest.IDOf(key), spent.Outpoint)
	}
	c.Placement(thief, ledger.PlacementDue)
	c.Placement(honest, ledger.PlacementKept)
	want("after the quorum", plantest.IDOf(c.Keys[3]), spent.Outpoint)
}
