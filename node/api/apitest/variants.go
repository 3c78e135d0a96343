package apitest

import (
	"slices"
	"testing"
	"time"

	"github.com/coffer-network/coffer/internal/ledgerdriver"
	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

// NewWithLowFloats is NewWithKeys with a pool of ETH, and with floats that hold a tenth of their
// target. All fees in USDT are therefore for sale, at a discount of 2%. Votes have a delay of a minute.
func NewWithLowFloats(t testing.TB, change ...func(*ledger.Genesis)) *Cluster {
	t.Helper()
	c := NewWithKeys(t, append([]func(*ledger.Genesis){func(g *ledger.Genesis) {
		pool := g.Pools[0]
		pool.Asset, pool.MinWithdraw = "eth", fixed.New(1_000_000_000_000)
		g.Pools = slices.Insert(g.Pools, 1, pool)
		g.Params.FloatDiscountBps, g.Params.SetSeconds = 200, 60
	}}, change...)...)
	c.Pass(ledger.Proposal{Kind: ledger.ProposeSet, Changes: []ledger.Change{{Pool: "eth", Name: "float", Value: "10000000000000000000"}}})
	return c
}

// Pass has a quorum vote for a proposal, waits for its delay, and then renews prices and fee rates.
func (c *Cluster) Pass(p ledger.Proposal) {
	c.t.Helper()
	p.Text = "test"
	terms := c.View().Terms(p)
	c.vote(terms.Quorum, p)
	c.Wait(time.Duration(terms.DelayMillis) * time.Millisecond)
}

// vote has the first count members vote for a proposal.
func (c *Cluster) vote(count int, p ledger.Proposal) {
	c.t.Helper()
	for _, k := range c.members[:count] {
		if code := c.say(k, ledger.KindVote, ledgerdriver.VoteFor(p)); code != ledger.OK {
			c.t.Fatalf("vote for %+v: %s", p, code)
		}
	}
}

// Wait lets time pass, and then renews the prices and fee rates of NewWithKeys.
func (c *Cluster) Wait(d time.Duration) {
	c.t.Helper()
	c.Tick(d + 15*time.Second)
	c.Prices(map[string]uint64{"btc": 50_000, "eth": 2_500, "usdt.eth": 1})
	c.Say(ledger.KindFee, []ledger.FeeReport{{Chain: "btc", Rate: 1_000}, {Chain: "eth", Rate: 1_000_000_000, Tip: 1_000_000_000}})
	c.renewBase()
	c.renewLitecoin()
}

// Chains and tokens that WithSolanaAndICP adds.
const (
	SolanaCAIP2 = ledgerdriver.SolanaCAIP2
	ICPCAIP2    = ledgerdriver.ICPCAIP2
	USDCMint    = ledgerdriver.USDCMint
	USDCLedger  = ledgerdriver.USDCLedger
)

// WithSolanaAndICP lists both chains, each with pools for its own coin and for USDC.
func WithSolanaAndICP(g *ledger.Genesis) { ledgerdriver.AddSolanaAndICP(g, g.Pools[0], 1_000, 10_000) }
