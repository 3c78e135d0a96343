package apitest

import (
	"cmp"
	"slices"
	"testing"
	"time"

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
	for _, k := range c.members[:terms.Quorum] {
		if code := c.say(k, ledger.KindVote, ledger.Vote{Hash: p.Hash(), Yes: true, Proposal: &p}); code != ledger.OK {
			c.t.Fatalf("vote for %+v: %s", p, code)
		}
	}
	c.Wait(time.Duration(terms.DelayMillis) * time.Millisecond)
}

// Wait lets time pass, and then renews the prices and fee rates of NewWithKeys.
func (c *Cluster) Wait(d time.Duration) {
	c.t.Helper()
	c.Tick(d + 15*time.Second)
	c.Prices(map[string]uint64{"btc": 50_000, "eth": 2_500, "usdt.eth": 1})
	c.Say(ledger.KindFee, []ledger.FeeReport{{Chain: "btc", Rate: 1_000}, {Chain: "eth", Rate: 1_000_000_000, Tip: 1_000_000_000}})
	c.renewBase()
}

// Chains and tokens that WithSolanaAndICP adds.
const (
	SolanaCAIP2 = "solana:EtWTRABZaYq6iMfeYKouRu166VU2xqa1"
	ICPCAIP2    = "icp:test"
	USDCMint    = "EPjFWdd5AufqSSqeM2qN1xzybapC8G4wEGGkZwyTDt1v"
	USDCLedger  = "xevnm-gaaaa-aaaar-qafnq-cai"
)

// WithSolanaAndICP lists both chains, each with pools for its own coin and for USDC.
func WithSolanaAndICP(g *ledger.Genesis) {
	g.Chains = append(g.Chains,
		ledger.ChainParam{Name: ledger.ICP, CAIP2: ICPCAIP2, MinRate: 1, MaxRate: 1},
		ledger.ChainParam{Name: ledger.Solana, CAIP2: SolanaCAIP2, MinRate: 1, MaxRate: 1_000, MinTip: 1, Float: fixed.New(10_000_000_000)},
	)
	for _, a := range []ledger.AssetParam{
		{ID: "icp", Symbol: "ICP", Decimals: 8, Chain: ledger.ICP, Gas: 10_000},
		{ID: "sol", Symbol: "SOL", Decimals: 9, Chain: ledger.Solana},
		{ID: "usdc.icp", Symbol: "USDC", Decimals: 6, Chain: ledger.ICP, Token: USDCLedger, Gas: 10_000, Stable: true},
		{ID: "usdc.sol", Symbol: "USDC", Decimals: 6, Chain: ledger.Solana, Token: USDCMint, Stable: true},
	} {
		pool := g.Pools[0]
		pool.Asset = a.ID
		g.Assets, g.Pools = append(g.Assets, a), append(g.Pools, pool)
	}
	slices.SortFunc(g.Assets, func(a, b ledger.AssetParam) int { return cmp.Compare(a.ID, b.ID) })
	slices.SortFunc(g.Pools, func(a, b ledger.PoolParam) int { return cmp.Compare(a.Asset, b.Asset) })
}
