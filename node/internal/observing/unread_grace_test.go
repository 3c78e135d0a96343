package observing

import (
	"slices"
	"testing"
	"time"

	"github.com/coffer-network/coffer/chains"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/node/internal/worker/workertest"
	"github.com/coffer-network/coffer/node/plan/plantest"
	"github.com/coffer-network/coffer/testnet/icpnode"
)

func TestUnreadableTokenGetsAGracePeriod(t *testing.T) {
	const token = "usdc.icp"
	for _, test := range []struct {
		outage time.Duration
		grace  bool
	}{{time.Hour, true}, {2 * time.Minute, false}} {
		c := plantest.Running(t, func(g *ledger.Genesis) {
			pool := g.Pools[0]
			pool.Asset = token
			g.Wallets, g.Pools = g.Wallets[1:], slices.Insert(g.Pools, 1, pool)
			g.Chains = append(g.Chains, ledger.ChainParam{Name: ledger.ICP, CAIP2: "icp:test", MinRate: 1, MaxRate: 1})
			g.Assets = slices.Insert(g.Assets, 2,
				ledger.AssetParam{ID: "icp", Symbol: "ICP", Decimals: 8, Chain: ledger.ICP, Gas: 10_000},
				ledger.AssetParam{ID: token, Symbol: "USDC", Decimals: 6, Chain: ledger.ICP, Token: icpnode.Token, Gas: 10_000, Stable: true})
		})
		n := NewObserver(workertest.New(c, 0), t.TempDir(), nil)
		n.tokens.note(ledger.ICP, []string{token}, time.Now().Add(-test.outage))
		n.noteChain(ledger.ICP, 1, chains.Observations{Unreadable: []string{token}, Fee: &ledger.FeeReport{Chain: ledger.ICP, Rate: 1}}, nil)
		c.All(ledger.KindFee, []ledger.FeeReport{*n.Picture(ledger.ICP).Fee})
		c.Tick(1000)
		_, priced := c.State.Rates.Get(ledger.ICP)
		if p, _ := c.State.Pools.Get(token); !priced || (p.LiqGraceUntil > c.State.Time()) != test.grace {
			t.Errorf("%+v: grace until %d, ICP has a fee rate: %t", test, p.LiqGraceUntil, priced)
		}
	}
}
