package core

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coffer-network/coffer/ledger/address"
)

// Listing holds the chains and assets that a cluster supports.
type Listing struct {
	Chains  []ChainParam // sorted by name
	Assets  []AssetParam // sorted by id
	Wallets []string     // the chains of Genesis.Wallets that are not in Chains
}

// Listing returns the initial listing of the cluster.
func (g Genesis) Listing() Listing {
	return Listing{Chains: g.Chains, Assets: g.Assets, Wallets: g.Wallets}
}

// With returns a copy of l with further chains and assets. It removes the added chains from Wallets.
func (l Listing) With(chains []ChainParam, assets []AssetParam) Listing {
	l.Chains = slices.Concat(l.Chains, chains)
	l.Assets = slices.Concat(l.Assets, assets)
	slices.SortFunc(l.Chains, func(a, b ChainParam) int { return strings.Compare(a.Name, b.Name) })
	slices.SortFunc(l.Assets, func(a, b AssetParam) int { return strings.Compare(a.ID, b.ID) })
	l.Wallets = slices.DeleteFunc(slices.Clone(l.Wallets), func(id string) bool {
		return slices.ContainsFunc(chains, func(c ChainParam) bool { return c.CAIP2 == id })
	})
	return l
}

// Chain returns the parameters of a chain.
func (l Listing) Chain(name string) (ChainParam, bool) {
	for _, c := range l.Chains {
		if c.Name == name {
			return c, true
		}
	}
	return ChainParam{}, false
}

// Asset returns the parameters of an asset.
func (l Listing) Asset(id string) (AssetParam, bool) {
	for _, a := range l.Assets {
		if a.ID == id {
			return a, true
		}
	}
	return AssetParam{}, false
}

// Native returns the asset that pays a chain's fees.
func (l Listing) Native(chain string) (AssetParam, bool) {
	for _, a := range l.Assets {
		if a.Chain == chain && a.Token == "" {
			return a, true
		}
	}
	return AssetParam{}, false
}

// TokenAsset returns the asset of a token, given its identifier on its chain.
func (l Listing) TokenAsset(chain, token string) (AssetParam, bool) {
	for _, a := range l.Assets {
		if a.Chain == chain && a.Token == token && token != "" {
			return a, true
		}
	}
	return AssetParam{}, false
}

// IsNative reports whether an asset is the native coin of an EVM network. It is false for the native coins of other chains.
func (a AssetParam) IsNative() bool { return IsEVM(a.Chain) && a.Token == "" }

func (a AssetParam) Numbered() bool { return Numbered(a.Chain) }

// Numbered reports whether a chain's payments carry a number that their sender assigns, as on Solana and ICP.
func Numbered(chain string) bool { return address.ChainOf(chain).Numbered }

// PaysItself reports whether an asset is on a numbered chain that charges a payment's fee in that same asset.
func (a AssetParam) PaysItself() bool {
	return a.Numbered() && (a.Token == "" || !address.ChainOf(a.Chain).Float)
}

// Knows reports whether an asset can be sent to an address in this format.
func (a AssetParam) Knows(to string) bool {
	return a.Token == "" || address.ChainOf(a.Chain).TokensKnow(to)
}

// InflowDepth returns the confirmations that a block's deposits of total base units need before
// they count (spec: outflows §8.2). Deposits that must be swept count at the sweep depth, and are
// credited when the sweep is final.
func (l Listing) InflowDepth(chain string, total uint64) uint64 {
	c, _ := l.Chain(chain)
	switch utxo := address.UTXOOf(chain); {
	case utxo == nil:
		return max(c.Sweep, 1)
	case utxo.CreditsAtFinal:
		return c.Final
	}
	const smallSats = 100_000
	if total < smallSats {
		return 1
	}
	per := c.BlockSubsidy / 4
	return min(max((total+per-1)/per, 2), 12)
}

func (l Listing) MayAddAsset(a AssetParam, p PoolParam) error {
	chain, ok := l.Chain(a.Chain)
	if !ok {
		return fmt.Errorf("asset %s: chain %q is not listed, and no vote to list it is open", a.ID, a.Chain)
	}
	if _, ok := l.Asset(a.ID); ok {
		return fmt.Errorf("asset %s is already listed", a.ID)
	}
	for _, old := range l.Assets {
		if old.Chain == a.Chain && old.Token == a.Token {
			return fmt.Errorf("the same coin is already listed as asset %s", old.ID)
		}
	}
	if len(l.Assets) >= MaxAssets {
		return fmt.Errorf("the limit of %d listed assets has been reached", len(l.Assets))
	}
	if err := errors.Join(a.validate(), a.validatePricedAs(NewestRules), l.With(nil, []AssetParam{a}).checkCoinAssets()); err != nil {
		return err
	}
	// Check that requests can express the asset's amounts.
	spelt := address.Grammar{Brand: "x", Chains: []string{chain.CAIP2}, Pools: map[string]address.Asset{a.ID: {Symbol: a.Symbol, Decimals: a.Decimals, Chain: chain.CAIP2}}}
	if err := spelt.Validate(); err != nil {
		return err
	}
	if p.Asset != a.ID {
		return errors.New("the pool is for a different asset")
	}
	if err := p.Validate(); err != nil {
		return fmt.Errorf("pool %s: %w", p.Asset, err)
	}
	return nil
}
