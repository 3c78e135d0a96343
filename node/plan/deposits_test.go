package plan

import (
	"fmt"
	"slices"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/plan/plantest"
)

// More dust deposits than fit into a round arrive first. The round still includes a real deposit of the same
// asset, a deposit on another chain, and the attestation about a payout.
func TestDustDelaysNoAttestation(t *testing.T) {
	c, b := paying(t)
	id := c.Open(plantest.WalletOf(t, plantest.LenderSeed))
	btc := chains.Observations{Spends: []chains.SeenSpend{{Anchor: b.Anchor, Batch: b.ID, Height: 213, Block: "block-a", Depth: 1}}}
	for i := range 3 * maxPerRound {
		btc.Inflows = append(btc.Inflows, chains.Seen{Fact: c.Inflow(id, "btc", "546", fmt.Sprint("block-", i)), Depth: 12})
	}
	real, token := c.Inflow(id, "btc", "1000000", "block-x"), c.Inflow(id, "usdt.eth", "5", "block-y")
	btc.Inflows = append(btc.Inflows, chains.Seen{Fact: real, Depth: 12})
	said := c.plan(World{Seen: map[string]chains.Observations{
		ledger.Bitcoin: btc, ledger.Ethereum: {Inflows: []chains.Seen{{Fact: token, Depth: 12}}},
	}})
	for name, want := range map[string]any{
		"the real deposit": real, "the other chain's deposit": token, "the spend": ledger.SpentFact{Batch: b.ID, Height: 213, Block: "block-a"},
	} {
		if !slices.ContainsFunc(said, func(s Statement) bool { return s.Body == want }) {
			t.Errorf("%s is not among %d statements", name, len(said))
		}
	}
}

// A member attests a conflict until the ledger has it, and a held batch's own transaction likewise.
func TestPlanFactsAboutAReversedAnchor(t *testing.T) {
	c, b := paying(t)
	r := c.State.RecentInflows(ledger.Bitcoin)[0]
	conflict := ledger.ConflictFact{Batch: b.ID, TxID: "conflict", Height: 206, Block: "b"}
	sees := func(o chains.Observations) []Statement {
		return c.plan(World{Seen: map[string]chains.Observations{ledger.Bitcoin: o}, CaughtUp: true})
	}
	doubleSpent := chains.Observations{Conflicts: []ledger.ConflictFact{conflict}}
	expect(t, "before the reversal", sees(doubleSpent))
	c.All(ledger.KindReversed, ledger.ReversedFact{ID: r.ID, Block: r.Block})
	want := ledger.ReversedAnchor{Batch: b.ID, Outpoint: b.Anchor, Height: r.Height, Block: r.Block}
	if got := ChainView(c.State, ledger.Bitcoin).Reversed; len(got) != 1 || got[0] != want {
		t.Fatalf("the adapter is asked about %+v, want %+v", got, want)
	}
	expect(t, "after the reversal", sees(doubleSpent), ledger.KindConflict)
	c.All(ledger.KindConflict, conflict)
	expect(t, "after the quorum", sees(doubleSpent))

	confirmed := chains.Observations{Spends: []chains.SeenSpend{{Anchor: b.Anchor, Foreign: true, Final: true, TxID: b.Newest().Bitcoin.TxID(), Height: 206, Block: "c"}}}
	got := sees(confirmed)
	expect(t, "the batch confirms", got, ledger.KindForeign)
	c.All(ledger.KindForeign, got[0].Body)
	expect(t, "the ledger knows that", sees(confirmed))
}
