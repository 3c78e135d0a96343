package core

import "github.com/coffer-network/coffer/ledger/address"

// Asset returns the parameters of an asset of the genesis.
//
// Deprecated: Use State.Asset, which also knows the assets listed later, or g.Listing().Asset.
func (g Genesis) Asset(id string) (AssetParam, bool) { return g.Listing().Asset(id) }

// Chain returns the parameters of a chain of the genesis.
//
// Deprecated: Use State.Chain, which also knows the chains listed later, or g.Listing().Chain.
func (g Genesis) Chain(name string) (ChainParam, bool) { return g.Listing().Chain(name) }

// Native returns the asset that pays a chain's fees.
//
// Deprecated: Use State.Native or g.Listing().Native.
func (g Genesis) Native(chain string) (AssetParam, bool) { return g.Listing().Native(chain) }

// TokenAsset returns the asset of a token contract.
//
// Deprecated: Use State.TokenAsset or g.Listing().TokenAsset.
func (g Genesis) TokenAsset(chain, token string) (AssetParam, bool) {
	return g.Listing().TokenAsset(chain, token)
}

// InflowDepth returns the confirmations that a block's deposits of total base units need.
//
// Deprecated: Use g.Listing().InflowDepth.
func (g Genesis) InflowDepth(chain string, total uint64) uint64 {
	return g.Listing().InflowDepth(chain, total)
}

// Grammar returns the grammar of requests at the start of the cluster.
//
// Deprecated: Use State.Grammar, which follows listings and rules upgrades.
func (g Genesis) Grammar() *address.Grammar {
	grammar := &address.Grammar{Brand: g.Brand, Wallets: g.Wallets, Pools: map[string]address.Asset{}, Rules: g.Version}
	for _, c := range g.Chains {
		grammar.Chains = append(grammar.Chains, c.CAIP2)
	}
	for _, p := range g.Pools {
		a, _ := g.Asset(p.Asset)
		c, _ := g.Chain(a.Chain)
		grammar.Pools[p.Asset] = address.Asset{Symbol: a.Symbol, Decimals: a.Decimals, Chain: c.CAIP2}
	}
	return grammar
}
