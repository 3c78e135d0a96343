package guardian

import (
	"fmt"
	"testing"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/chains/chaintest"
	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/ledger"
)

// A guardian finds a theft of LTC as soon as it has a Litecoin node, and never takes a payout for one.
func TestGuardianFollowsLitecoinThatAVoteLists(t *testing.T) {
	for _, node := range []string{"always", "late", "never"} {
		for _, accept := range []bool{true, false} {
			t.Run(fmt.Sprint(node, accept), func(t *testing.T) {
				c := newServedCluster(t, func(g *ledger.Genesis) { g.Params.SetSeconds = 1 })
				g, w, account := c.funded()
				chain, coin := ledgerdriver.Litecoin()
				pool := c.State.Genesis.Pools[0]
				pool.Asset = coin.ID
				fake := chaintest.NewFake(chaintest.FakeConfig{Chain: chain, Assets: []ledger.AssetParam{coin}, Lag: 2, Verify: func(chains.ToSign, chains.Signature) bool { return true }})
				fake.Mine(200)
				if node == "always" {
					g.injected["ltc"] = fake
				}
				show := func(when string) Report {
					r := c.look(g)
					t.Logf("%s: current=%t alarm=%q waiting=%q theft=%v claims=%d", when, r.Root == c.State.Root, r.Alarm, r.Waiting, r.Theft, r.Claims)
					return r
				}
				c.vote(ledger.Proposal{Kind: ledger.ProposeChain, Text: "ltc", Add: &ledger.Addition{Chain: &chain}})
				c.minute()
				if _, ok := c.State.Chain("ltc"); !ok {
					t.Fatal("not listed")
				}
				c.chains["ltc"] = fake
				c.minute()
				show("chain")
				c.vote(ledger.Proposal{Kind: ledger.ProposeAsset, Text: "ltc", Add: &ledger.Addition{Asset: &coin, Pool: &pool}})
				c.minute()
				c.minute()
				if r := show("asset"); accept && r.Root != c.State.Root {
					c.ok(g.Accept(t.Context(), r.NewestRoot))
				}
				c.deposit(account, "ltc", "100000000")
				stolen := c.deposit(account, "ltc", fiftyLitecoins)
				c.finalizeLitecoin()
				show("deposit")
				for range 2 {
					c.WithdrawCoin(w, "ltc")
					c.finalizeLitecoin()
					c.finalizeLitecoin()
					if show("payout").Theft != nil {
						t.Error("false theft")
					}
				}
				fake.Mine(400)
				c.minute()
				if node == "late" {
					g.injected["ltc"] = fake
				}
				if show("later").Theft != nil {
					t.Error("false theft")
				}
				fake.Foreign(stolen)
				c.finalizeLitecoin()
				if r := show("stolen"); (r.Theft == nil) != (node == "never") {
					t.Error("theft missed")
				}
			})
		}
	}
}
