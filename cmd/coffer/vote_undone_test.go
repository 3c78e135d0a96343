package main

import (
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/apitest"
)

func TestVoteWarnsOfAnEarlierRaiseThatWillUndoIt(t *testing.T) {
	for version, want := range map[uint64]string{5: "will undo this change", ledger.NewestRules: "sets the same parameter"} {
		c, flags := operatorOf(t, apitest.NewWithKeys(t, func(g *ledger.Genesis) {
			g.Version, g.Params.SetSeconds = version, 3_600
			for i := range g.Pools {
				g.Pools[i].BorrowCap = g.Pools[i].BorrowCap.Max(fixed.New(1_000_000))
			}
		}))
		raise := ledger.Proposal{Kind: ledger.ProposeSet, Text: "growth", Changes: []ledger.Change{{Pool: "btc", Name: "borrow_cap", Value: "900000000000"}}}
		c.Say(ledger.KindVote, ledger.Vote{Hash: raise.Hash(), Yes: true, Proposal: &raise})
		c.prints("vote param borrow_cap=1000 --pool btc"+flags, raise.Hash().String()[:8], want)
	}
}
