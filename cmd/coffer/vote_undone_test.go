package main

import (
	"testing"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
	"github.com/coffer-network/coffer/node/api/apitest"
)

func TestVoteWarnsOfAnEarlierRaiseOfTheSameParameter(t *testing.T) {
	c, flags := operatorOf(t, apitest.NewWithKeys(t, func(g *ledger.Genesis) {
		g.Params.SetSeconds = 3_600
		for i := range g.Pools {
			g.Pools[i].BorrowCap = g.Pools[i].BorrowCap.Max(fixed.New(1_000_000))
		}
	}))
	raise := ledger.Proposal{Kind: ledger.ProposeSet, Text: "growth", Changes: []ledger.Change{{Pool: "btc", Name: "borrow_cap", Value: "900000000000"}}}
	c.Say(ledger.KindVote, ledger.Vote{Hash: raise.Hash(), Yes: true, Proposal: &raise})
	c.prints("vote param borrow_cap=1000 --pool btc"+flags, raise.Hash().String()[:8], "sets the same parameter")
}
