package apitest

import (
	"cmp"
	"slices"

	"github.com/coffer-network/coffer/ledger"
	"github.com/coffer-network/coffer/ledger/fixed"
)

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
